package httpd

import (
	"bytes"
	"strconv"
	"time"
	"unsafe"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/store"
)

// A body of more than retainBody bytes takes its size from a quota before it is read, and gives it
// back when its request is served. The number of connections bounds the smaller ones. Requests for
// a model have a quota of their own, because they hold it for minutes.

const (
	// bodyWait is how long a body waits for room in its quota.
	bodyWait = 2 * time.Second
	// bodyPoll is the time between two of its attempts.
	bodyPoll = 10 * time.Millisecond
	// modelBodyFactor is how much larger than Config.MaxBodyBytes a request for a model may be.
	// It can hold a whole history, and providers accept up to 50 MB.
	modelBodyFactor = 8
)

var errManyBodies = store.ErrOverloaded.New("this node holds too many large requests, and nothing was done; retry with backoff")

// bodyRoom is the share of a quota that one request has.
type bodyRoom struct {
	quota *quota.Bytes
	bytes int
}

// grow makes the share size bytes, if that is more and counts.
func (r *bodyRoom) grow(size int) error {
	more := size - r.bytes
	if size <= retainBody || more <= 0 {
		return nil
	}
	for deadline := time.Now().Add(bodyWait); ; time.Sleep(bodyPoll) {
		// The only holder may exceed the quota, or the largest bodies could never be read.
		isAlone := r.quota.CompareAndSwap(int64(r.bytes), int64(size))
		if isAlone || r.quota.Take(more) {
			r.bytes = size
			return nil
		}
		if time.Now().After(deadline) {
			return errManyBodies
		}
	}
}

// shrink makes the share size bytes, if that is less.
func (r *bodyRoom) shrink(size int) {
	if size < r.bytes {
		r.quota.Add(int64(size - r.bytes))
		r.bytes = size
	}
}

// incomingBody is the body of the request that a connection reads or serves.
type incomingBody struct {
	bodyRoom
	limit     int
	rejection error // why it is not read, or not to its end
	// chunked is set while a body without a length is read. It takes its share as it arrives.
	chunked  bool
	received int
}

// bodyOf returns the body of a request, which is empty for one that has not come from the network.
func bodyOf(ctx *fasthttp.RequestCtx) *incomingBody {
	if c, ok := ctx.Conn().(*conn); ok {
		return &c.body
	}
	return &incomingBody{}
}

// requestOf returns the request that has the header h. fasthttp passes only the header to
// HeaderReceived, and has no other hook between the head and the body.
func requestOf(h *fasthttp.RequestHeader) *fasthttp.RequestCtx {
	var ctx *fasthttp.RequestCtx
	offset := unsafe.Offsetof(ctx.Request) + unsafe.Offsetof(ctx.Request.Header)
	return (*fasthttp.RequestCtx)(unsafe.Add(unsafe.Pointer(h), -int(offset)))
}

// admitBody decides by the head of a request how much of its body is read.
func (s *Server) admitBody(h *fasthttp.RequestHeader) fasthttp.RequestConfig {
	ctx, length := requestOf(h), h.ContentLength()
	b := bodyOf(ctx)
	b.release()
	b.quota, b.limit = &s.bodies, s.cfg.MaxBodyBytes
	b.chunked = length == -1
	mayBeLarge := b.chunked || length > min(retainBody, b.limit)
	switch {
	case !mayBeLarge:
	case s.isForModel(ctx):
		b.quota, b.limit = &s.modelBodies, b.limit*modelBodyFactor
	case bytes.Contains(h.RequestURI(), importQuery):
		b.limit += importSlack
	}
	// fasthttp compares the case, and Java sends 100-Continue.
	if bytes.EqualFold(h.Peek(fasthttp.HeaderExpect), []byte("100-continue")) {
		h.Set(fasthttp.HeaderExpect, "100-continue")
	}

	// Whoever has no key cannot make the node read a body either.
	b.rejection = s.mayNotSend(h)
	if b.rejection == nil && length > b.limit {
		b.rejection = b.tooLarge()
	}
	if b.rejection == nil {
		b.rejection = b.grow(length)
	}
	if b.rejection != nil {
		b.chunked = false
		return fasthttp.RequestConfig{MaxRequestBodySize: 1}
	}
	return fasthttp.RequestConfig{MaxRequestBodySize: b.limit}
}

// isForModel reports whether a request is for a route of the gateway.
func (s *Server) isForModel(ctx *fasthttp.RequestCtx) bool {
	path, _ := target(ctx)
	_, op, _ := s.routes.find(ctx.Method(), path)
	return op != nil && op.feature != nil && op.feature.Generates
}

// arrived counts bytes that the connection has read.
func (b *incomingBody) arrived(n int) error {
	if !b.chunked {
		return nil
	}
	b.received += n
	b.rejection = b.grow(b.received)
	return b.rejection
}

// handOver passes the share on to a handler that outlives the request.
func (b *incomingBody) handOver() *bodyRoom {
	room := b.bodyRoom
	b.bytes = 0
	return &room
}

// release gives the share back, and forgets the request.
func (b *incomingBody) release() {
	b.shrink(0)
	*b = incomingBody{}
}

func (b *incomingBody) tooLarge() error {
	return store.ErrTooLarge.New("the body is larger than " + strconv.Itoa(b.limit) + " bytes; send less in one request or raise FASTPACA_MAX_BODY_BYTES")
}
