package state

import (
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/legacy"
)

// Window is the LLM context as one read serves it below RulesTally. A value can be used again and
// then keeps its memory; it keeps pages in memory until Reset.
type Window struct {
	WindowFacts
	// IgnoreThinking, until Reset, tells WindowFrom that StaleThinking will not be called.
	IgnoreThinking bool

	judge uint64 // tokens that NeedsCompaction compares with
	units bool
	s     legacy.Selection
	plan  legacy.Plan

	keeps    bool // selected by RulesKeep
	stale    Stale
	refiller refiller
}

// Window is WindowFrom for the stored window alone: nothing returns that a policy has cut.
func (v *View) Window(ceiling uint64, w *Window) { v.WindowFrom(nil, ceiling, w) }

// WindowFrom fills w with the part of the context's window that has at most ceiling tokens. 0 is
// the token budget of the context. Where there is room for messages that a policy has cut, they
// return, if need be from history. It returns false if that has failed.
func (v *View) WindowFrom(history History, ceiling uint64, w *Window) bool {
	e, h := v.Ext, &v.Header
	if ceiling == 0 {
		ceiling = e.Config.TokenBudget
	}
	whole := e.window(h)
	w.Version, w.Needed, w.judge = h.Version, 0, ceiling
	if ceiling == Whole {
		w.judge = e.Config.TokenBudget
	}
	w.keeps = v.rules >= RulesKeep
	if w.units = v.rules >= RulesUnits; !w.units {
		w.NeedsCompaction = above(e.Usage.Theirs(h.Used), w.judge, e.Config.RatioPPB)
		w.plan = legacy.Fit(&v.View, whole, ceiling)
		w.Used, w.Messages, w.Truncated = w.plan.Used, w.plan.Messages, w.plan.Truncated
		return true
	}
	s, ours := &w.s, e.Room(ceiling)
	if history == nil || !v.refills(ceiling) {
		s.Use(v.options())
		s.IgnoreThinking(w.IgnoreThinking)
		legacy.Select(&v.View, whole, ours, s)
		w.Truncated = s.Truncated
	} else {
		ok := v.refill(history, ceiling, w, func(wide ring.Window) {
			whole = wide
			s.IgnoreThinking(w.IgnoreThinking)
			legacy.Select(&v.View, wide, ours, s)
		})
		if !ok {
			return false
		}
		if w.Truncated = s.Truncated; !e.Config.Policy.CountsMessages() {
			w.Truncated = max(v.refilledCount()-s.Messages, 0)
		}
	}
	w.stale = v.StaleAt(ceiling, whole.Used)
	w.Used, w.Needed, w.Messages = e.Usage.Theirs(s.Used), e.Usage.Theirs(s.Needed), s.Messages
	if w.Used > ceiling { // also where the overhead alone is more than the ceiling
		w.Needed = max(w.Needed, w.Used)
	} else if w.keeps && w.Needed <= ceiling { // Cuts.Room is a little less than the budget
		w.Needed = 0
	}
	used := whole.Used - s.Recounted
	if e.Config.Policy.Results == 0 && e.Config.Policy.MaxResult > 0 && s.Truncated == 0 {
		used = s.Used
	}
	w.NeedsCompaction = above(e.Usage.Theirs(used), w.judge, e.Config.RatioPPB)
	w.Stable = v.stable(w, whole.Used, ours)
	return true
}

// options returns the options for selecting from the stored window.
func (v *View) options() legacy.Options {
	return v.Ext.options(v.rules, v.LiveFrom, v.Ext.cuts(v.LiveFrom).Skew)
}

// stable returns Window.Stable for a selection from a window of so many tokens.
func (v *View) stable(w *Window, tokens, ceiling uint64) int {
	e, c, s := v.Ext, v.Ext.Config, &w.s
	next := nextTokens(s, ceiling)
	used := e.Usage.Theirs(tokens + next)
	// The policy "budget" then cuts where the read's own ceiling does.
	byCeiling := w.keeps && c.Policy.Strategy == Budget && ceiling != Whole
	switch {
	case next > s.Room, s.Truncated == 0 && !byCeiling && c.slides(used, s.Messages):
		return s.Fixed
	case c.Policy.Strategy == SkipParts && c.Exceeded(used):
		// The exchange under way loses parts when the next one begins, which may bring older
		// messages back. Those before it lose theirs now, if they have them still.
		stable := s.ThroughUser()
		if !c.Exceeded(e.Usage.Theirs(tokens)) || s.Truncated > 0 && stable < s.Messages {
			return s.Fixed
		}
		return stable
	}
	return s.Messages
}

// StaleThinking returns the indexes [from, to), in the order of Each, of the messages whose signed
// thinking Claude would reject, because a cut, a summary, an edit or a new setting has changed the
// window before them. The range is empty before RulesKeep.
func (w *Window) StaleThinking() (from, to int) {
	if !w.keeps {
		return 0, 0
	}
	return w.s.StaleThinking(legacy.Stale(w.stale))
}

// WindowThrough fills w with the context's window through a seq and without a ceiling: what the
// holder of a claim has to summarize. history and the result are those of WindowFrom. From
// RulesUnits on.
func (v *View) WindowThrough(history History, seq uint64, w *Window) bool {
	e, h := v.Ext, &v.Header
	s := &w.s
	use := func(whole ring.Window) { legacy.SelectThrough(&v.View, whole, seq, s) }
	if history == nil || !v.refills(Whole) {
		s.Use(v.options())
		use(e.window(h))
	} else if !v.refill(history, Whole, w, use) {
		return false
	}
	w.units, w.keeps, w.Version, w.Needed = true, false, h.Version, 0
	w.NeedsCompaction = above(e.Usage.Theirs(h.Used), e.Config.TokenBudget, e.Config.RatioPPB)
	w.Used, w.Messages, w.Truncated, w.Stable = e.Usage.Theirs(s.Used), s.Messages, s.Truncated, s.Messages
	return true
}

// nextTokens is a careful guess at the tokens that come before the next read: twice the mean
// message, or a twentieth of the ceiling.
func nextTokens(s *legacy.Selection, ceiling uint64) uint64 {
	return max(2*s.Used/uint64(max(s.Messages, 1)), min(ceiling, s.Used)/20)
}

// slides says whether the policy moves the beginning of a window that has this size.
func (c *Config) slides(used uint64, messages int) bool {
	switch c.Policy.Strategy {
	case Manual:
		return false
	case Budget:
		return c.Exceeded(used)
	default:
		return c.Exceeded(used) && messages >= c.Policy.MessageLimit()
	}
}

// Reset lets go of the pages.
func (w *Window) Reset() {
	w.s.Reset()
	w.refiller.reset()
	w.plan, w.IgnoreThinking = legacy.Plan{}, false
}

// Each calls f with the JSON of every message served, in order. The bytes are valid until the
// window is used again.
func (w *Window) Each(f func(json []byte)) {
	if w.units {
		w.s.Each(f)
	} else {
		w.plan.Each(f)
	}
}

// AppendMessages appends the JSON of the messages served, separated by commas and without brackets.
func (w *Window) AppendMessages(dst []byte) []byte {
	if w.units {
		return w.s.Append(dst)
	}
	return w.plan.Append(dst)
}

// AppendFacts appends the fields of the response that follow "messages", each after a comma.
func (w *Window) AppendFacts(dst []byte) []byte {
	if !w.units {
		return w.AppendFields(dst, w.plan.Segments(), false)
	}
	return w.AppendFields(dst, w.s.Segments(), true)
}
