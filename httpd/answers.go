package httpd

import (
	"net"
	"runtime"

	"github.com/valyala/fasthttp"
)

// admit reserves room for an answer of size bytes before it is made. It returns false if there is
// none and it has answered the error. countAnswer or ServeForwarded gives the room back. Answers of
// up to retainBody bytes do not count: the number of connections bounds them.
func (s *Server) admit(ctx *fasthttp.RequestCtx, w *work, size int) bool {
	if size <= retainBody {
		return true
	}
	if !s.reserveResponse(ctx, w, size) {
		return false
	}
	if !s.answers.Take(size) {
		writeError(ctx, errOverloaded, "this node is buffering too many large responses that clients have not read yet; "+
			"retry with backoff, or request fewer messages at a time")
		return false
	}
	w.admitted += size
	return true
}

// endLarge is endBody for answers whose size is known only once they are made.
func (s *Server) endLarge(ctx *fasthttp.RequestCtx, w *work, body []byte) {
	if s.admit(ctx, w, len(body)) {
		endBody(ctx, body)
	}
}

// countAnswer counts the answer in ctx by its real size until phase sees that it was written.
func (s *Server) countAnswer(ctx *fasthttp.RequestCtx, w *work) {
	size := len(ctx.Response.Body())
	c, ok := ctx.Conn().(*conn)
	if !ok || size <= retainBody {
		size = 0
	}
	if size == 0 && w.admitted == 0 {
		return
	}
	s.answers.Add(int64(size - w.admitted))
	w.admitted = 0
	if ok {
		c.answer += size
	}
}

// answered gives back the room of the answers that c has written, or will never write.
func (c *conn) answered() {
	c.window.done()
	if c.answer > 0 {
		c.l.s.answers.Add(int64(-c.answer))
		c.answer = 0
	}
}

// writePieces is c.Write, but lets the shards' loops run between the pieces of a large answer.
func writePieces(c net.Conn, b []byte) (int, error) {
	for n := 0; ; {
		wrote, err := c.Write(b[n:min(n+movePiece, len(b))])
		if n += wrote; err != nil || n == len(b) {
			return n, err
		}
		runtime.Gosched()
	}
}
