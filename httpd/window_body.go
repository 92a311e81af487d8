package httpd

import (
	"bytes"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/buffers"
)

// A window is the largest response that clients ask for all the time. Allocating its body, and
// copying it through fasthttp's buffer, would cost more than selecting and rendering it.

// respondWindow responds with what render appends to a pooled buffer.
func (s *Server) respondWindow(ctx *fasthttp.RequestCtx, w *work, render func(dst []byte) ([]byte, error)) (err error) {
	buf := buffers.Get()
	if *buf, err = render(*buf); err == nil {
		err = s.admit(w, len(*buf), 0)
	}
	if err != nil {
		buffers.Put(buf)
		return err
	}
	respondPooled(ctx, w.forwarded, fasthttp.StatusOK, buf)
	return nil
}

// respondPooled responds with the admitted body in buf, which is from package buffers. The
// connection returns it when the response is written, or the peer transport if the request was forwarded.
func respondPooled(ctx *fasthttp.RequestCtx, forwarded bool, status int, buf *[]byte) {
	body, own := *buf, beginBody(ctx, status)
	c, connected := ctx.Conn().(*conn)
	returns := connected || forwarded && len(body) > retainBody
	// The room counts the length of a body, so a slow client must not hold a much larger
	// buffer.
	if !returns || cap(body) > 2*len(body)+retainBody || len(body) <= retainBody && cap(body) > retainBody {
		endBody(ctx, append(own, body...))
		buffers.Put(buf)
		return
	}
	endBody(ctx, own)
	ctx.Response.SetBodyRaw(body)
	if connected {
		c.window.body = buf
	}
}

// directMin is the size from which a body is not copied into fasthttp's buffer.
const directMin = 4 << 10

// windowWrite is the state of a connection while it writes a window, or another long response.
type windowWrite struct {
	body *[]byte // to return to package buffers
	// alone says that nothing has followed the request's head. fasthttp then writes the response
	// before it reads another request.
	alone bool
	// direct is the body that goes with the head that fasthttp writes next.
	direct []byte
}

// endsWithHead reports whether b, the first bytes of a request, is a head and nothing else.
func endsWithHead(b []byte) bool {
	for at := 0; ; {
		line, next, ok := crlfLine(b, at)
		if at = next; !ok || len(line) == 0 {
			return ok && at == len(b)
		}
	}
}

// writeDirectly makes fasthttp write only the head of a long response. conn.Write adds the body, in
// the same system call.
func writeDirectly(ctx *fasthttp.RequestCtx) {
	c, ok := ctx.Conn().(*conn)
	if !ok || !c.window.alone || c.quick.sock == nil || ctx.IsHead() || ctx.Response.IsBodyStream() {
		return
	}
	status := ctx.Response.StatusCode()
	succeeded := status == fasthttp.StatusOK || status == fasthttp.StatusCreated
	if body := ctx.Response.Body(); len(body) >= directMin && succeeded {
		c.window.direct, ctx.Response.SkipBody = body, true
	}
}

// writeWithBody is writePieces, followed by windowWrite.direct if b ends a head. n counts both.
func (c *conn) writeWithBody(b []byte) (n int, err error) {
	body := c.window.direct
	if body == nil || !bytes.HasSuffix(b, []byte("\r\n\r\n")) {
		return writePieces(c.Conn, b)
	}
	c.window.direct = nil
	n = c.quick.sock.tryWriteBoth(b, body[:min(len(body), movePiece)])
	for _, rest := range [...][]byte{b[min(n, len(b)):], body[max(n-len(b), 0):]} {
		if len(rest) > 0 && err == nil {
			var more int
			more, err = writePieces(c.Conn, rest)
			n += more
		}
	}
	return n, err
}

// done returns the body of a window that has been written, or never will be.
func (w *windowWrite) done() {
	if w.alone, w.direct = false, nil; w.body != nil {
		buffers.Put(w.body)
		w.body = nil
	}
}
