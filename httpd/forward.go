package httpd

import (
	"runtime/debug"
	"time"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

// frameRetain is the largest frame buffer that goes back to the pool: a window of 50 messages is a
// fifteenth of it. The rare big batch or page must not stay.
const frameRetain = 256 << 10

// frames are the buffers of one request that is forwarded.
type frames struct{ request, answer []byte }

func (s *Server) releaseFrames(f *frames) {
	if cap(f.request) > frameRetain {
		f.request = nil
	}
	if cap(f.answer) > frameRetain {
		f.answer = nil
	}
	s.frames.Put(f)
}

// serve has h answer the request, here or on the node that leads the shard of w.id.
func (s *Server) serve(ctx *fasthttp.RequestCtx, w *work, h handlerFunc) {
	if s.router == nil || w.forwarded {
		h(s, ctx, w)
		return
	}
	group := state.Of(w.id)
	deadline := time.Now().Add(routeWait)
	for {
		if !s.router.Local(group) && (s.follow(ctx, w, h) || s.forward(ctx, w, group)) {
			return
		}
		if h(s, ctx, w); !w.notLeader {
			return
		}
		// The shard has another leader than this node thought, and nothing was written: h can be
		// called again.
		w.notLeader = false
		s.metrics.forward.rerouted.Inc()
		if !s.router.Await(group, deadline) {
			writeOutcome(ctx, w.honest(state.CodeUnavailable))
			return
		}
	}
}

// forward has the leader of the group answer the request. false: this node is to do it, because it
// leads by now, or because the request is none that would get past the handler.
func (s *Server) forward(ctx *fasthttp.RequestCtx, w *work, group uint32) bool {
	key := ctx.Request.Header.PeekBytes(headerIdempotencyKey)
	keyed := key != nil && w.op.resend == withKey
	if keyed && !validKey(key) {
		return false
	}
	f := s.frames.Get().(*frames)
	defer s.releaseFrames(f)
	var ok bool
	if f.request, ok = appendForwarded(f.request[:0], ctx); !ok {
		return false
	}
	read := ctx.IsGet() || ctx.IsHead()
	again := read || keyed || w.op.resend == always
	answer, code, unsure := s.router.Forward(group, f.request, f.answer[:0], again)
	f.answer = answer
	w.unsure = w.unsure || unsure && !read
	s.metrics.forward.count(code)
	if code == state.CodeNotLeader {
		return false
	}
	s.forwardedAnswer(ctx, w, answer, code, read)
	return true
}

// forwardedAnswer makes the response of ctx what Router.Forward returned, read or write.
func (s *Server) forwardedAnswer(ctx *fasthttp.RequestCtx, w *work, answer []byte, code state.Code, read bool) {
	if code == state.CodeOK {
		if read && !s.admit(ctx, w, len(answer)) {
			return
		}
		if err := takeAnswer(ctx, answer); err != nil {
			s.log.Line(ops.LevelError, "forward_answer").Str("error", err.Error()).Int("bytes", int64(len(answer))).
				Send("the leader's response cannot be read; the nodes run incompatible versions")
			code = state.CodeTimeout // a write may have taken effect
		} else if w.unsure && ctx.Response.StatusCode() == fasthttp.StatusServiceUnavailable {
			code = state.CodeTimeout // what refused this attempt does not know of the one before
		} else if w.op.older != nil && w.op.older(ctx, ctx.Response.Body()) {
			writeNeedsUpgrade(ctx, "this call")
		} else if w.op.route == routeWindow && lacksWindowID(ctx) {
			trimResponse(ctx) // an older leader ignores since
		}
	}
	if read {
		code = readOutcome(code)
	}
	if code != state.CodeOK {
		writeOutcome(ctx, w.honest(code))
	}
}

// ServeForwarded answers a request that another node sent by Router.Forward: it appends
// cluster.AnswerDone and the answer to dst, or cluster.AnswerNotLeader if this node does not lead
// the shard, and nothing was written. It never forwards. req is valid during the call only; nothing
// of it is kept.
func (s *Server) ServeForwarded(req, dst []byte) []byte {
	ctx := s.acquireContext()
	w := s.work.Get().(*work)
	w.forwarded, w.who = true, nodeItself
	notLeader, bad := s.answerForwarded(ctx, w, req)
	defer s.answers.Add(int64(-w.admitted)) // from here on the transport bounds it
	w.admitted = 0
	s.metrics.forward.answered(notLeader)
	if body := ctx.Response.Body(); notLeader {
		dst = append(dst, cluster.AnswerNotLeader)
	} else if len(body) > frameRetain && len(dst) == 0 { // its memory is not ctx's: endBody
		dst = putBefore(appendAnswerHead(append(dst, cluster.AnswerDone), &ctx.Response), body)
	} else {
		dst = appendAnswer(append(dst, cluster.AnswerDone), &ctx.Response)
	}
	if bad {
		return dst // nobody knows what state ctx and w are in
	}
	s.releaseContext(ctx)
	w.release()
	s.work.Put(w)
	return dst
}

// answerForwarded fills ctx.Response. bad: the handler panicked, and the answer is a 500.
func (s *Server) answerForwarded(ctx *fasthttp.RequestCtx, w *work, req []byte) (notLeader, bad bool) {
	defer func() {
		if v := recover(); v != nil {
			s.panicked(ctx, w, v, debug.Stack())
			notLeader, bad = false, true
		}
	}()
	var f forwarded
	if err := f.decode(req); err != nil {
		s.log.Line(ops.LevelError, "forward_request").Str("error", err.Error()).Int("bytes", int64(len(req))).
			Send("a forwarded request cannot be read; the nodes run incompatible versions")
		writeError(ctx, errUnavailable, "the node that leads this shard runs an incompatible version and nothing was written; "+
			"run the same version on all nodes")
		return false, false
	}
	ctx.Response.Header.SetNoDefaultContentType(true) // as newFast does for connections
	h := &ctx.Request.Header
	h.SetMethod(f.method)
	h.SetRequestURIBytes(f.target)
	if v := f.headers[requestContentType]; v != nil {
		h.SetContentTypeBytes(v)
	}
	if v := f.headers[requestContentEncoding]; v != nil {
		h.SetBytesKV(headerEncoding, v)
	}
	if v := f.headers[requestIdempotencyKey]; v != nil {
		h.SetBytesKV(headerIdempotencyKey, v)
	}
	if len(f.body) > 0 {
		ctx.Request.SetBodyRaw(f.body)
	}
	s.dispatch(ctx, w)
	return w.notLeader, false
}

// newContext returns a RequestCtx without a connection.
func (s *Server) newContext() any {
	ctx := &fasthttp.RequestCtx{}
	ctx.Init2(nil, s.log, false)
	return ctx
}

// acquireContext returns an empty RequestCtx without a connection. Handlers answer forwarded
// requests in it, and the quick ways their errors.
func (s *Server) acquireContext() *fasthttp.RequestCtx {
	return s.contexts.Get().(*fasthttp.RequestCtx)
}

// releaseContext gives ctx back. Its body buffer stays with it, up to retainBody, as a connection's
// does.
func (s *Server) releaseContext(ctx *fasthttp.RequestCtx) {
	ctx.Request.Reset()
	ctx.Response.Reset()
	s.contexts.Put(ctx)
}
