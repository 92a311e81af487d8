package httpd

import (
	"time"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window"
)

// The state machine finds a summary due by token_budget. A turn may have much less room, and its
// cut would then come before the summary. So the leader remembers that room, and the summarizer
// starts from it.

// noteBudget records whether the window of a turn needs a summary for the room that it has.
func (t *turnStart) noteBudget(r *window.Request) {
	w := t.w
	config := w.view.Ext.Config
	if !config.Policy.Summarize || t.ReadOnly {
		return
	}
	room := w.window.TurnCeiling(r, r.Turn.Recall)
	if room < config.TokenBudget && (w.window.IsCut() || config.AboveTrigger(w.window.Used(), room)) {
		t.s.turns.Budgets.Note(string(w.id), room, time.Now())
	} else {
		t.s.turns.Budgets.Forget(string(w.id))
	}
}

// TurnsDue returns up to most contexts that need a summary for the room of their turns.
func (s *Server) TurnsDue(most int) (due []state.Due) {
	s.turns.Budgets.Each(most, time.Now(), func(id string, at time.Time) {
		due = append(due, state.Due{ID: id, UpdatedMs: at.UnixMilli()})
	})
	return due
}

// ForgetTurnBudget takes a context out of TurnsDue until its next turn.
func (s *Server) ForgetTurnBudget(id string) { s.turns.Budgets.Forget(id) }

// SummaryTrigger returns window.SummaryTrigger of a context, or 0 if this node does not have it.
func (s *Server) SummaryTrigger(id string) uint64 {
	context, code := s.store.Replica([]byte(id))
	if code != state.CodeOK {
		return 0
	}
	var v state.View
	context.View(&v)
	return window.SummaryTrigger(&v, s.turns.Budgets.Of(id))
}
