package httpd

import (
	"bytes"
	"encoding/binary"
	"net/http"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

// forwardQuick has the leader of the group answer the append in c.quick.head, and leaves the answer
// in c.quick.out. It returns false if this node leads by now: then fasthttp gets the request.
func (c *conn) forwardQuick(w *work, group uint32, request []byte, began time.Duration) bool {
	s, h := c.l.s, &c.quick.head
	f := s.frames.Get().(*frames)
	defer s.releaseFrames(f)
	f.request = h.appendForwarded(f.request[:0], request[h.body:])
	answer, code, unsure := s.router.Forward(group, f.request, f.answer[:0], h.key != nil, time.Now().Add(store.RouteWait))
	f.answer = answer
	w.unsure = w.unsure || unsure
	s.metrics.forward.count(code)
	if code == state.CodeNotLeader {
		return false
	}
	c.finishForwarded(w, answer, code, request, h.body, began)
	return true
}

// finishForwarded puts the answer to a request that was forwarded into c.quick.out, and counts it.
func (c *conn) finishForwarded(w *work, answer []byte, code state.Code, request []byte, body int, began time.Duration) {
	s, status := c.l.s, http.StatusCreated
	created, ok := cutCreated(answer)
	if ok = ok && code == state.CodeOK; ok {
		c.answerQuick(status, created)
	} else {
		status = c.failQuick(w, func(ctx *fasthttp.RequestCtx) {
			if err := s.forwardedAnswer(ctx, w, appendOperation, answer, code); err != nil {
				s.writeError(ctx, w, err)
			}
		})
	}
	c.nameIgnored(w, status, request[body:])
	c.auditQuick(w, status)
	w.tally.in.Add(int64(len(request)))
	c.recordQuick(w, status, c.l.elapsed()-began)
}

// appendForwarded appends the request's frame: the package's appendForwarded for the quick way.
func (h *quickHead) appendForwarded(dst, text []byte) []byte {
	mask := len(dst) + 2
	dst = append(dst, forwardVersion, forwardPost, 0)
	n := len(contextsPrefix) + len(h.id) + len("/messages?")
	if h.incarnation != nil {
		n += len(quickGuard) + len(h.incarnation)
	}
	dst = binary.LittleEndian.AppendUint16(dst, uint16(n))
	dst = append(append(append(dst, contextsPrefix...), h.id...), "/messages?"...)
	if h.incarnation != nil {
		dst = append(append(dst, quickGuard...), h.incarnation...)
	}
	if len(h.contentType) > 0 {
		dst[mask] |= 1 << requestContentType
		dst = binary.LittleEndian.AppendUint16(dst, uint16(len(h.contentType)))
		dst = append(dst, h.contentType...)
	}
	if h.key != nil {
		dst[mask] |= 1 << requestIdempotencyKey
		dst = binary.LittleEndian.AppendUint16(dst, uint16(len(h.key)))
		dst = append(dst, h.key...)
	}
	return append(dst, text...)
}

// cutCreated returns the body of an answer's frame, if it is a 201 with nothing but JSON.
func cutCreated(frame []byte) (body []byte, ok bool) {
	head := appendJSONHead(make([]byte, 0, 64), http.StatusCreated)
	return bytes.CutPrefix(frame, head)
}
