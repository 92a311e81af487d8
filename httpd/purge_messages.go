package httpd

import (
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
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
	// A retry finds the first purge by this key. No message has an empty id.
	key := state.MessageKey(w.id, nil)
	s.purgeIn(ctx, w, state.RulesKeep, func(f *finder, summary *summaryPlan) ([16]byte, []ring.Range, bool) {
		return key, nil, !summary.hasSummary() || f.withdrawSummary(summary)
	}, func() { writeError(ctx, errMessageNotFound, "this context has no summary") })
}

// purgeMessage erases what was ever stored under an id, or the message with this seq and those that
// it has replaced, along with their copies in the summary.
func (s *Server) purgeMessage(ctx *fasthttp.RequestCtx, w *work, id string, seq uint64) {
	s.purgeIn(ctx, w, state.RulesLive, func(f *finder, summary *summaryPlan) ([16]byte, []ring.Range, bool) {
		key, seqs, ok := f.toPurge(id, seq)
		return key, seqs, ok && f.purgeCopies(summary, id, seqs)
	}, func() { writeNoMessage(ctx, id, seq) })
}

// purgePlan returns the messages to purge and the state.MessageKey of their id, and adds to summary
// what goes from there. If ok is false the error response is written.
type purgePlan func(f *finder, summary *summaryPlan) (key [16]byte, seqs []ring.Range, ok bool)

// purgeIn carries out a purge within a context. It plans again if the summary changes meanwhile.
// unknown writes the error for a purge that finds nothing.
func (s *Server) purgeIn(ctx *fasthttp.RequestCtx, w *work, rules uint32, plan purgePlan, unknown func()) {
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
		summary := planSummary(&w.view)
		key, seqs, ok := plan(f, summary)
		if !ok {
			return
		}
		if r.Cmd = state.EncodePurgeMessages(r.Cmd[:0], w.id, w.view.Ext.Born, key, seqs); s.cfg.Archive != nil {
			r.Cmd = state.PurgeInArchive(r.Cmd)
		}
		r.Cmd = s.withGoneTokens(w, guard.apply(state.PurgeInSummary(r.Cmd, summary.command())), seqs)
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

// purgeCopies plans to remove from the summary the copies of these messages, and whatever has the
// id that they were found by.
func (f *finder) purgeCopies(summary *summaryPlan, id string, seqs []ring.Range) (ok bool) {
	if !summary.hasSummary() {
		return true
	}
	if len(seqs) == 0 && f.w.view.PurgedSeq([]byte(id)) == 0 {
		return f.removeFromSummary(summary, id)
	}
	summary.put(summary.named(id), state.Message{})
	for _, r := range seqs {
		for seq := r.From; seq <= r.To; seq++ {
			stored, ok := f.message(seq)
			if !ok {
				return false
			}
			summary.put(summary.copiesOf(stored), state.Message{})
		}
	}
	return true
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

// toPurge returns the messages to purge. With an id these are all that have it, and key stands for
// it. Else it is the message seq; if that has an id, older versions under it go, too, but no other
// that people still see. If ok is false the error is answered.
func (f *finder) toPurge(id string, seq uint64) (key [16]byte, seqs []ring.Range, ok bool) {
	v := &f.w.view
	if id != "" {
		if seqs, ok = f.under(id, func(uint64) bool { return true }); ok && len(seqs) == 0 {
			if seq, _, ok = f.generated(id); seq > 0 {
				seqs = []ring.Range{{From: seq, To: seq}}
			}
		}
		return state.MessageKey(f.w.id, []byte(id)), seqs, ok
	}
	if seq > v.Last {
		writeNoMessage(f.ctx, "", seq)
		return key, nil, false
	}
	text, ok := f.message(seq)
	if !ok {
		return key, nil, false
	}
	if id = idOf(text); id != "" {
		if v.Rules() >= state.RulesKeep {
			key = state.MessageKey(f.w.id, []byte(id))
		}
		seqs, ok = f.under(id, func(at uint64) bool {
			_, live := v.Ext.Edits.Place(at)
			return !live && at < seq
		})
	}
	return key, ring.Union(seqs, []ring.Range{{From: seq, To: seq}}), ok
}

// under returns the messages with this id, live or not, that also are what takes says. If ok is
// false the error is answered.
func (f *finder) under(id string, takes func(seq uint64) bool) (seqs []ring.Range, ok bool) {
	if !f.follow() {
		return nil, false
	}
	var list []uint64
	f.index.Find(jsonscan.Hash(jsonscan.AppendQuoted(nil, id)), func(at uint64) bool {
		list = append(list, at)
		return true
	})
	slices.Sort(list) // neighbours are read together
	for _, at := range list {
		text, ok := f.message(at)
		if !ok {
			return nil, false
		}
		if takes(at) && jsonscan.Equal(state.MessageID(fieldsOf(text)), id) {
			seqs = append(seqs, ring.Range{From: at, To: at})
		}
	}
	return ring.Union(seqs, nil), true
}
