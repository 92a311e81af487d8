package httpd

import (
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

// serveRestore answers POST /v1/contexts/{id}/restore, which takes a DELETE back.
func (s *Server) serveRestore(ctx *fasthttp.RequestCtx, w *work) {
	if !s.intake(ctx, w) || !s.follows(ctx, w, state.RulesUnits, "a restore") {
		return
	}
	r := shard.AcquireRequest()
	r.Cmd = state.EncodeRestore(r.Cmd[:0], w.id)
	if s.do(ctx, w, r) {
		endBody(ctx, r.Result.View.AppendContext(beginBody(ctx, fasthttp.StatusOK)))
	}
	shard.ReleaseRequest(r)
}

// servePurge answers POST /v1/contexts/{id}/purge. A retry finds no context any more, and gets the
// receipt again.
func (s *Server) servePurge(ctx *fasthttp.RequestCtx, w *work) {
	guard, ok := s.beginPurge(ctx, w, max(state.RulesUnits, s.cfg.PurgeRules), "a purge")
	if !ok {
		return
	}
	r := shard.AcquireRequest()
	defer shard.ReleaseRequest(r)
	if r.Cmd = state.EncodePurge(r.Cmd[:0], w.id); s.cfg.Archive != nil {
		r.Cmd = state.PurgeInArchive(r.Cmd)
	}
	if guard.match != nil {
		r.Cmd = state.MatchPurge(r.Cmd, guard.match)
	}
	r.Cmd = guard.apply(r.Cmd)
	s.submit(w, r)
	if r.Result.Code == state.CodeNotFound {
		s.receipt(ctx, w, fasthttp.StatusAccepted)
	} else if r.Result.Code == state.CodeConflict && guard.match != nil {
		writeError(ctx, errConflict, "the context no longer matches the filter, and was not purged")
	} else if s.outcome(ctx, w, r) {
		// Without a question to the shard: where its leader has changed since, this would be done
		// again, to a new context perhaps.
		s.writeReceipt(ctx, w, fasthttp.StatusAccepted, &shard.Erasure{PurgedMs: r.Result.PurgedMs})
	}
}

// serveErasure answers GET /v1/contexts/{id}/erasure.
func (s *Server) serveErasure(ctx *fasthttp.RequestCtx, w *work) {
	s.receipt(ctx, w, fasthttp.StatusOK)
}

// receipt answers with the newest purge of a context that was called w.id.
func (s *Server) receipt(ctx *fasthttp.RequestCtx, w *work, status int) {
	e, code := s.store.Erasure(w.id)
	switch code {
	case state.CodeOK:
	case state.CodeNotLeader:
		w.notLeader = true
		return
	case state.CodeNotFound:
		writeError(ctx, errContextNotFound, "no context with this id was purged recently")
		return
	default:
		w.notLeader = w.forwarded && code == state.CodeShuttingDown
		writeOutcome(ctx, readOutcome(code))
		return
	}
	s.writeReceipt(ctx, w, status, &e)
}

func (s *Server) writeReceipt(ctx *fasthttp.RequestCtx, w *work, status int, e *shard.Erasure) {
	dst := append(beginBody(ctx, status), `{"id":`...)
	s.endReceipt(ctx, jsonscan.AppendQuoted(dst, string(w.id)), e)
}

// endReceipt completes the response that dst begins with the fields that all receipts have.
func (s *Server) endReceipt(ctx *fasthttp.RequestCtx, dst []byte, e *shard.Erasure) {
	dst = append(dst, `,"purged_at":"`...)
	dst = append(appendMoment(dst, e.PurgedMs), `","done_at":`...)
	if e.DoneMs == 0 {
		dst = append(dst, `null`...)
	} else {
		dst = append(appendMoment(append(dst, '"'), e.DoneMs), '"')
	}
	for i, id := range e.Left {
		dst = append(dst, [...]string{`,"left_on":[`, `,`}[min(i, 1)]...)
		name := strconv.FormatUint(id, 10)
		if i < len(e.Names) {
			name = e.Names[i]
		}
		dst = jsonscan.AppendQuoted(dst, name)
	}
	if len(e.Left) > 0 {
		dst = append(dst, ']')
	}
	if e.ArchiveFault != "" {
		dst = jsonscan.AppendQuoted(append(dst, `,"archive_error":`...), e.ArchiveFault)
	}
	if s.cfg.ArchiveRetention != nil {
		if reasons := s.cfg.ArchiveRetention(); len(reasons) > 0 { // words that need no escaping
			dst = append(dst, `,"archive_retention":["`+strings.Join(reasons, `","`)+`"]`...)
		}
	}
	endBody(ctx, append(dst, '}'))
}
