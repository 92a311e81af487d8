package state

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/legacy"
)

// A read that has room for messages from before the stored window selects from the live view. It
// starts with what this replica has in memory, and loads older messages only if the selection has
// reached the start of these. So all replicas serve the same window, and most never load anything.

const (
	// RefillMax and RefillBytes bound the messages that return to a window from before the stored
	// one. Both are far above what a model accepts.
	RefillMax   = 50_000
	RefillBytes = 64 << 20
	// refillRun is the number of messages that are loaded first. Each further run is twice as long.
	refillRun = 128
	// refillStartMax bounds the messages that are loaded to find those that keep_first pins.
	refillStartMax = 2000
)

// refiller is the memory of a read that selects from the live view.
type refiller struct {
	head  ring.Head
	older []ring.HeadMsg // loaded messages right before those in memory
	start []ring.HeadMsg // loaded system messages and pinned messages
	bytes int
	skip  skipper
}

// reset lets go of the messages.
func (r *refiller) reset() {
	clear(r.head.Msgs)
	r.head.Msgs, r.older, r.start, r.bytes = r.head.Msgs[:0], nil, nil, 0
}

// refills reports whether a read needs messages from before the stored window.
func (v *View) refills(ceiling uint64) bool {
	e := v.Ext
	if v.rules < RulesKeep || !e.Trimmed(v.LiveFrom) {
		return false
	}
	// The policy "budget" has stored the cut for the context's own budget.
	other := e.Config.Policy.Strategy == Budget && ceiling != e.Config.TokenBudget && ceiling != Whole
	return other || e.cuts(v.LiveFrom).Refill != RefillNone
}

// refill calls use with what the policy leaves of the live view, and again with more of it until
// that is enough. use selects with w.s. It returns false if history has failed.
func (v *View) refill(history History, ceiling uint64, w *Window, use func(ring.Window)) bool {
	e, r, s := v.Ext, &w.refiller, &w.s
	r.reset()
	cuts := e.cuts(v.LiveFrom)
	floor := max(e.Origin(), e.Edits.Back(v.LiveFrom-1, RefillMax))
	options := e.options(v.rules, 0, cuts.Skew)
	options.Sliding = e.Config.Policy.CountsMessages() // no command marks when it begins to slide
	if s.Use(options); cuts.Refill != RefillStart {    // not every replica would see further ones
		options.LeadEnd = legacy.LeadEnd(&v.View, e.window(&v.Header), s)
	}
	options.CompactionEnd = legacy.CompactionEnd(&v.View, e.window(&v.Header), s)
	inMemory := max(floor, v.First)
	oldest := inMemory
	// Bounded: each round loads twice as many messages, and at most RefillMax are above floor.
	for run := refillRun; ; run *= 2 {
		s.Use(options)
		complete := e.Edits.Down(oldest-1) < floor || r.bytes > RefillBytes
		if run == refillRun && cuts.Refill == RefillStart && !v.loadStart(history, oldest, w) {
			return false
		}
		wide := legacy.Widen(&v.View, e.window(&v.Header), inMemory, oldest, r.older, &r.head)
		for _, msg := range r.start {
			legacy.InsertByPlace(&wide, msg)
		}
		enough := cuts.Refill != RefillStart || legacy.HasUser(&v.View, wide, s)
		left, cut := v.applyPolicy(wide, options, ceiling, w)
		if cut {
			enough = enough && !s.NeedsBefore(oldest)
		}
		if use(left); !cut {
			// A policy that counts messages may only act on a longer view.
			enough = enough && !s.NeedsBefore(oldest) && !e.Config.Policy.CountsMessages()
		}
		if complete || enough {
			return true
		}
		var ok bool
		if oldest, ok = v.loadOlder(history, floor, oldest, run, w); !ok {
			return false
		}
	}
}

// applyPolicy returns what the policy leaves of a window, where the read's own ceiling does not do
// its job. cut is false if all of it is left.
func (v *View) applyPolicy(wide ring.Window, o legacy.Options, ceiling uint64, w *Window) (left ring.Window, cut bool) {
	e, s := v.Ext, &w.s
	p := &e.Config.Policy
	switch left = wide; {
	case p.Strategy == Budget && ceiling == Whole:
		left = legacy.TrimToGrid(&v.View, wide, e.Room(e.Config.TokenBudget), s)
	case p.CountsMessages() && e.Config.Exceeded(e.Usage.Theirs(wide.Used)):
		if o.Stripped = p.Strategy == SkipParts; o.Stripped {
			wide, _ = legacy.Strip(&v.View, wide, w.refiller.skip.of(p), 0, s)
		}
		if left = legacy.TrimCount(&v.View, wide, p.MessageLimit(), s); left != wide || o.Stripped {
			o.Trimmed, o.CutNow = true, true
			s.Use(o)
		}
	}
	return left, left != wide
}

// loadOlder loads up to n more messages before the place oldest, and returns the first place.
func (v *View) loadOlder(history History, floor, oldest uint64, n int, w *Window) (_ uint64, ok bool) {
	r, edits := &w.refiller, v.Ext.Edits
	var run []ring.HeadMsg
	for at := edits.Down(oldest - 1); at >= floor && len(run) < n && r.bytes <= RefillBytes; at = edits.Down(at - 1) {
		msg, ok := w.load(history, edits.Shown(at))
		if !ok {
			return 0, false
		}
		run, oldest, r.bytes = append(run, msg), at, r.bytes+len(msg.JSON)
	}
	slices.Reverse(run)
	r.older = append(run, r.older...)
	return oldest, true
}

// loadStart loads the system messages and the pinned messages that are before the place end.
func (v *View) loadStart(history History, end uint64, w *Window) (ok bool) {
	e, r := v.Ext, &w.refiller
	leading, pins := e.Origin() == e.Edits.Up(1), e.Config.Policy.First
	for at, n := e.Origin(), 0; at < end && n < refillStartMax && (leading || pins > 0); at, n = e.Edits.Up(at+1), n+1 {
		msg, ok := w.load(history, e.Edits.Shown(at))
		if !ok {
			return false
		}
		if leading = leading && msg.Flags&ring.FlagSystem != 0 && n < startPlaces; leading {
			r.start = append(r.start, msg)
		} else if msg.Flags&ring.FlagBegins != 0 && pins > 0 {
			r.start, pins = append(r.start, msg), pins-1
		}
	}
	return true
}

// load returns a message in memory of its own, with its facts.
func (w *Window) load(history History, seq uint64) (msg ring.HeadMsg, ok bool) {
	json, ok := history(seq)
	if !ok {
		return msg, false
	}
	msg = ring.HeadMsg{Seq: seq, JSON: bytes.Clone(json)}
	msg.Tokens, _, _ = StoredFacts(json)
	return w.s.Described(msg), true
}

// refilledCount returns the number of messages that a refilled window has before a read cuts it,
// whatever part of them this replica has looked at.
func (v *View) refilledCount() int {
	e := v.Ext
	stored := e.window(&v.Header)
	if e.Config.Policy.Strategy == Budget { // what does not fit is not in the window of this policy
		return ring.Count(&v.View, stored)
	}
	n := e.Edits.Count(e.Origin(), v.Last)
	if h := e.Head; h != nil && h.Summary > 0 {
		n += h.Lead + h.Summary
	}
	return n
}
