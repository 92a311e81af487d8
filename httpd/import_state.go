package httpd

import (
	"github.com/fastpaca/context-store/httpd/body"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/edit"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

// The summary, the usage reports and the dates of a context are not in its log. An export reads
// them with GET /v1/contexts/{id}?state=true. An import gives created_at to the PUT that creates
// the context, and the rest to POST /v1/contexts/{id}/import after the last message.

// putDate reads the parameter created_at into put. Until all nodes know it, it has no effect, as on
// an older server. If ok is false the error is written, or w.notLeader is set.
func (s *Server) putDate(ctx *fasthttp.RequestCtx, w *work, put *state.Put) (ok bool) {
	text := ctx.QueryArgs().Peek("created_at")
	if text == nil {
		return true
	}
	if put.CreatedMs, ok = body.ParseTime(string(text)); !ok {
		writeError(ctx, errInvalidQuery, `parameter "created_at" must be a time in RFC 3339, from 1970 to 9999, such as 2025-01-24T12:00:15.120Z`)
		return false
	}
	ok = s.intake(ctx, w)
	put.HasCreated = w.rules >= state.RulesKeep
	return ok
}

// serveImportState serves POST /v1/contexts/{id}/import.
func (s *Server) serveImportState(ctx *fasthttp.RequestCtx, w *work) {
	text, ok := s.body(ctx)
	if !ok || !s.intake(ctx, w) || !s.follows(ctx, w, state.RulesKeep, "an import of summaries, usage and dates") {
		return
	}
	var imported state.ImportedState
	lastSeq, err := w.parser.ParseImportedState(text, &imported)
	if err != nil {
		writeBodyError(ctx, err)
		return
	}
	if !s.read(ctx, w) {
		return
	}
	if w.view.Last != lastSeq {
		writeError(ctx, errConflict, `field "last_seq" does not match this context, and nothing was changed; import exactly its messages first`)
		return
	}
	imported.Version = w.view.Version
	var restored []state.StoredMessage
	p := past{s: s, ctx: ctx, w: w}
	if place, room := w.view.SummaryGap(imported.Through); imported.HasSummary && room > 0 {
		var err error
		if restored, err = edit.Before(p.message, w.view.Ext.Edits, place, room); err != nil {
			return // p has written the error
		}
	}
	if imported.KeepSystem {
		if restored, ok = w.view.WithStart(p.message, restored); !ok {
			return
		}
	}
	r := shard.AcquireRequest()
	defer shard.ReleaseRequest(r)
	r.Cmd, r.For = state.BeginImportState(r.Cmd[:0], w.id, &imported, restored, w.parser.Len()), w.view.Context()
	for i := range w.parser.Len() {
		m := w.parser.Message(i)
		r.Cmd = state.AppendMessage(r.Cmd, &m)
	}
	if s.do(ctx, w, r) {
		endBody(ctx, r.Result.View.AppendContext(beginBody(ctx, fasthttp.StatusOK)))
	}
}
