package httpd

import (
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/edit"
)

// servePurgeMessage answers POST /v1/contexts/{id}/messages/{message_id}/purge.
func (s *Server) servePurgeMessage(ctx *fasthttp.RequestCtx, w *work) {
	if id, ok := messageID(ctx); ok {
		s.purgeMessage(ctx, w, string(id), 0)
	}
}

// servePurgeSeq answers POST /v1/contexts/{id}/messages/purge?seq=, for messages without an id.
func (s *Server) servePurgeSeq(ctx *fasthttp.RequestCtx, w *work) {
	if seq, ok := seqGiven(ctx, `which message to purge; a message whose id is "purge" `+
		`is purged with POST .../messages/purge/purge, and the context with POST .../purge`); ok {
		s.purgeMessage(ctx, w, "", seq)
	}
}

// servePurgeSummary serves POST /v1/contexts/{id}/summaries/purge: the whole summary is erased, and
// the messages that it covered return to the window.
func (s *Server) servePurgeSummary(ctx *fasthttp.RequestCtx, w *work) {
	s.purgeIn(ctx, w, state.RulesKeep, (*edit.Finder).PurgeSummary, func() {
		writeError(ctx, errMessageNotFound, "this context has no summary")
	})
}

// purgeMessage erases what was ever stored under an id, or the message with this seq and those that
// it has replaced, along with their copies in the summary.
func (s *Server) purgeMessage(ctx *fasthttp.RequestCtx, w *work, id string, seq uint64) {
	plan := func(f *edit.Finder) (edit.Purge, error) { return f.PurgeMessage(id, seq) }
	s.purgeIn(ctx, w, state.RulesLive, plan, func() { writeNoMessage(ctx, id, seq) })
}

// purgeIn carries out a purge within a context. It plans again if the summary changes meanwhile.
// unknown writes the error for a purge that finds nothing.
func (s *Server) purgeIn(ctx *fasthttp.RequestCtx, w *work, rules uint32, plan func(*edit.Finder) (edit.Purge, error), unknown func()) {
	guard, ok := s.beginPurge(ctx, w, rules, "the purge of a message")
	if !ok {
		return
	}
	f, ok := s.openFinder(ctx, w)
	if !ok {
		return
	}
	defer f.close()
	r := shard.AcquireRequest()
	defer shard.ReleaseRequest(r)
	for range editTries {
		purge, err := plan(&f.Finder)
		if errors.As(err, new(*edit.BeyondEndError)) {
			unknown()
			return
		}
		if !f.planned(err) {
			return
		}
		prints := s.rememberPurged(w, purge.Seqs)
		if r.Cmd = state.EncodePurgeMessages(r.Cmd[:0], w.id, w.view.Ext.Born, purge.Key, purge.Seqs); s.cfg.Archive != nil {
			r.Cmd = state.PurgeInArchive(r.Cmd)
		}
		r.Cmd = state.PurgeInSummary(r.Cmd, purge.Summary)
		r.Cmd = state.WithPrints(r.Cmd, prints)
		r.Cmd = s.withGoneTokens(w, guard.apply(r.Cmd), purge.Seqs)
		s.store.Do(state.Of(w.id), r)
		switch res := &r.Result; {
		case res.Code == state.CodeConflict && res.Conflict == state.ConflictEdited:
			if f.run = f.run[:0]; s.read(ctx, w) {
				continue
			}
		case res.Code == state.CodeConflict && res.Conflict == state.ConflictEditsFull:
			writeTooManyEdits(ctx)
		case s.outcome(ctx, w, r):
			s.purgedMessage(ctx, w, res, unknown)
		}
		return
	}
	writeError(ctx, errOverloaded, "the summary of this context keeps changing, and nothing was purged; retry with backoff")
}

// purgedMessage answers with the receipt. A retry gets that of the newest purge in the context,
// which is done no sooner than its own.
func (s *Server) purgedMessage(ctx *fasthttp.RequestCtx, w *work, res *state.Result, unknown func()) {
	e := shard.Erasure{PurgedMs: res.PurgedMs}
	switch {
	case res.PurgedMs == 0:
		unknown()
		return
	case res.Count == 0:
		if known, code := s.store.Erasure(w.id); code == state.CodeOK {
			e = known
		} else if code == state.CodeNotFound {
			e.DoneMs = e.PurgedMs // receipts are dropped when all is done
		}
	}
	s.writeReceipt(ctx, w, fasthttp.StatusAccepted, &e)
}
