package httpd

import (
	"net"
	"runtime"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/store"
)

// beginBody starts a JSON response and returns the response's own body buffer, empty, to append to.
// endBody gives it back: fasthttp then owns the bytes until they are written, so that nothing is copied
// in between and nothing of ours has to outlive the handler.
func beginBody(ctx *fasthttp.RequestCtx, status int) []byte {
	ctx.Response.SetStatusCode(status)
	ctx.Response.Header.SetContentTypeBytes(contentTypeJSON)
	return ctx.Response.SwapBody(nil)[:0]
}

func endBody(ctx *fasthttp.RequestCtx, body []byte) {
	if cap(body) <= retainBody {
		ctx.Response.SwapBody(body)
		return
	}
	// Given as the raw body, the buffer is dropped after it was written; as the connection's own it
	// would stay with it for as long as it is open.
	ctx.Response.SetBodyRaw(body)
}

// respond is endBody as the last step of a handler. It cannot fail, so it suits the response to a
// write, and any that is small or admitted.
func respond(ctx *fasthttp.RequestCtx, body []byte) error {
	endBody(ctx, body)
	return nil
}

// admit reserves room for a response of size bytes before it is made. countAnswer or ServeForwarded
// gives the room back. Responses of up to retainBody bytes do not count: the number of connections
// bounds them.
func (s *Server) admit(w *work, size int) error {
	if size <= retainBody {
		return nil
	}
	// Only reads are charged in advance: a write has already happened.
	if w.operation.method == fasthttp.MethodGet {
		if err := s.reserveResponse(w, size); err != nil {
			return err
		}
	}
	if w.building.bytes > 0 {
		s.answers.Add(int64(size)) // in place of that room, which is given back next
	} else if !s.answers.Take(size) {
		return errManyAnswers
	}
	w.admitted += size
	return nil
}

var errManyAnswers = store.ErrOverloaded.New("this node is buffering too many large responses that clients have not read yet; " +
	"retry with backoff, or request fewer messages at a time")

// awaitRoom takes room for a large window before it is rendered, and waits for it as a body does.
// size is that of its stored messages. The caller admits the response, whose size may differ, and
// then calls w.endBuilding.
func (s *Server) awaitRoom(w *work, size int) error {
	w.building.quota = &s.answers
	if size > smallWindow && w.building.grow(size) != nil {
		return errManyAnswers
	}
	return nil
}

// smallWindow is the size up to which a window is rendered before it has room. Mostly only its
// changes are sent, and those should not wait for other clients' large responses.
const smallWindow = 1 << 20

func (w *work) endBuilding() { w.building.shrink(0) }

// respondLarge is admit and respond, for a response whose size is known only once it is made.
func (s *Server) respondLarge(ctx *fasthttp.RequestCtx, w *work, body []byte) error {
	if err := s.admit(w, len(body)); err != nil {
		return err
	}
	return respond(ctx, body)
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
