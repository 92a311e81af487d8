package httpd

import (
	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/store/edit"
	"github.com/fastpaca/context-store/window"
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
	count := w.parser.Len()
	if e := w.view.Ext; forkGuard(ctx, w) != nil && e.CompactionCount > 0 && e.Edited != nil {
		// Another copier has brought the summary already, and it may have been purged since.
		imported.HasSummary, imported.KeepSystem, count = false, false, 0
	}
	restored, failed := restoredByImport(&w.view, s.history(ctx, w), &imported)
	if failed != nil {
		return // the history has written the error
	}
	r := shard.AcquireRequest()
	defer shard.ReleaseRequest(r)
	r.Cmd, r.For = state.BeginImportState(r.Cmd[:0], w.id, &imported, restored, count), w.view.Context()
	for i := range count {
		m := w.parser.Message(i)
		r.Cmd = state.AppendMessage(r.Cmd, &m)
	}
	if s.do(ctx, w, r) {
		endBody(ctx, r.Result.View.AppendContext(beginBody(ctx, fasthttp.StatusOK)))
	}
}

// restoredByImport returns the messages from before the stored window that the command for imported
// has to bring. It removes a tally that v would not take.
func restoredByImport(v *state.View, history state.History, imported *state.ImportedState) (restored []state.StoredMessage, err error) {
	if places, ok := v.TallyPlaces(imported); ok {
		return window.TallyMessages(v, history, places)
	}
	imported.Tally = nil
	if place, room := v.SummaryGap(imported.Through); imported.HasSummary && room > 0 {
		restored, err = edit.Before(v, history, v.Ext.Edits, place, room)
	}
	if err != nil || !imported.KeepSystem {
		return restored, err
	}
	return window.WithStart(v, history, restored)
}
