package httpd

import (
	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/edit"
)

// An export keeps the edits of a history beside its messages: GET /v1/contexts/{id}?edits=true
// shows them. An import gives them back behind the last message, by a rewrite that has nothing
// else.

// importEdits gives a context the edits that its history had elsewhere.
func (s *Server) importEdits(ctx *fasthttp.RequestCtx, w *work, edits *ring.Edits) {
	if !s.read(ctx, w) {
		return
	}
	if !edits.Valid(w.view.Last) {
		writeError(ctx, errInvalidMessage, `field "edits" does not match the messages of this context; import all of them first`)
		return
	}
	place, used := w.view.Imported(edits)
	room := w.view.RestoreTokens()
	restored, err := edit.Before(&w.view, s.history(ctx, w), edits, place, room-min(used, room))
	if err != nil {
		return // the history has written the error
	}
	r := shard.AcquireRequest()
	r.Cmd, r.For = state.EncodeImportEdits(r.Cmd[:0], w.id, edits, restored), w.view.Context()
	r.Cmd = s.withGoneTokens(w, r.Cmd, edits.Gone())
	s.store.Do(state.Of(w.id), r)
	switch r.Result.Conflict {
	case state.ConflictEdited:
		writeError(ctx, errConflict, "the history of this context has different edits, and nothing was overwritten; import into an empty store")
	case state.ConflictEditsFull:
		writeTooManyEdits(ctx)
	default:
		if s.outcome(ctx, w, r) {
			endEdit(ctx, append(beginBody(ctx, fasthttp.StatusOK), `{"results":[],`...), &r.Result)
		}
	}
	shard.ReleaseRequest(r)
}
