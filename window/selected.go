package window

import (
	"cmp"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window/selector"
)

// selected is the messages that a Build has chosen. Below state machine version 4 the frozen
// selectors choose them, so that all releases in a cluster serve the same window. This file is the
// only one that knows.
type selected struct {
	state.WindowFacts
	derived
	legacy  *state.Window // nil until a read needs it
	isOlder bool          // legacy has the messages
	claimed bool          // they are those of a claim
}

// begin prepares a selection from v.
func (s *selected) begin(v *state.View, history state.History) {
	s.view, s.history = v, history
	s.isOlder, s.claimed = v.Rules() < state.RulesTally, false
	if s.isOlder && s.legacy == nil {
		s.legacy = new(state.Window)
	}
}

// fromLegacy takes the outcome of a selection in s.legacy.
func (s *selected) fromLegacy(ok bool) error {
	if !ok {
		return ErrHistory
	}
	s.WindowFacts = s.legacy.WindowFacts
	return nil
}

// upTo selects at most ceiling tokens; 0 is the budget of the context.
func (s *selected) upTo(ceiling uint64) (err error) {
	if s.isOlder {
		s.legacy.IgnoreThinking = s.ignoreThinking
		return s.fromLegacy(s.view.WindowFrom(s.history, ceiling, s.legacy))
	}
	s.WindowFacts, err = s.selectUpTo(cmp.Or(ceiling, s.view.Ext.Config.TokenBudget))
	return err
}

// claim selects the messages of the context's claim. If forProvider is set, tool calls and results
// that lack their counterpart are left out, as from any window.
func (s *selected) claim(forProvider bool) (err error) {
	v := s.view
	s.claimed = true
	switch claim := v.Ext.Claim; {
	case s.isOlder && claim.Planned:
		return s.fromLegacy(v.ClaimedWindow(s.history, forProvider, s.legacy))
	case s.isOlder:
		return s.fromLegacy(v.WindowThrough(s.history, claim.Through, s.legacy))
	case claim.Planned:
		s.WindowFacts, err = s.selectPlanned(forProvider)
	default:
		s.WindowFacts, err = s.selectThrough(claim.Through)
	}
	return err
}

// leftOut returns the number of messages that are not selected and that no summary covers. The
// frozen selectors count only some of them.
func (s *selected) leftOut() int {
	if !s.isOlder {
		return s.Truncated
	}
	v := s.view
	all := v.Ext.Edits.Count(v.Ext.Origin(), v.Last)
	if h := v.Ext.Head; h != nil && h.Summary > 0 {
		all += h.Lead + h.Summary
	}
	return max(all-s.Messages, s.Truncated)
}

// isCut reports whether the budget or the policy has left messages out.
func (s *selected) isCut() bool {
	if !s.isOlder {
		return s.cut || s.from.options.Trimmed
	}
	e := s.view.Ext
	// Under the policy "budget", a larger ceiling brings back what the stored window lacks.
	byPolicy := e.Config.Policy.Strategy != state.Budget && e.Trimmed(s.view.LiveFrom) && s.leftOut() > 0
	return byPolicy || s.Truncated > 0
}

// each is selector.Selection.Each. The frozen selectors pass no seq.
func (s *selected) each(f func(json []byte, seq uint64)) {
	if s.isOlder {
		s.legacy.Each(func(json []byte) { f(json, 0) })
		return
	}
	s.s.Each(f)
}

// appendMessages appends their JSON, separated by commas.
func (s *selected) appendMessages(dst []byte) []byte {
	if s.isOlder {
		return s.legacy.AppendMessages(dst)
	}
	return s.s.Append(dst)
}

// staleThinking returns the indexes [from, to) of the messages whose signed thinking is invalid.
func (s *selected) staleThinking() (from, to int) {
	switch {
	case s.isOlder:
		return s.legacy.StaleThinking()
	case s.claimed:
		return 0, s.Messages
	}
	return s.s.StaleThinking(selector.Stale(s.stale))
}

func (s *selected) appendFacts(dst []byte) []byte {
	if s.isOlder {
		s.legacy.WindowFacts = s.WindowFacts
		return s.legacy.AppendFacts(dst)
	}
	return s.AppendFields(dst, s.segments(), true)
}

func (s *selected) appendLeftOut(dst []byte) []byte {
	if s.isOlder {
		return s.view.AppendLeftOut(dst, s.legacy)
	}
	return s.appendExplanation(dst)
}

// appendDropped appends the parts that the selection has taken out of its messages.
func (s *selected) appendDropped(dst []message.Omission) []message.Omission {
	if s.isOlder {
		return dst
	}
	return s.s.AppendDropped(dst)
}

// reset lets go of the view and its pages.
func (s *selected) reset() {
	s.derived.reset()
	if s.isOlder {
		s.legacy.Reset()
	}
}
