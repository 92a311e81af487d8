package legacy

import (
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// A stored window holds what a policy has left, and only its messages are sure to be in memory on
// every replica. A read that has room for more selects from a wider window, which no replica
// stores.

// Widen returns w with the live view from an earlier place on, which must be in memory. older are
// the messages right before that place, and replace the messages of the head from the place oldest
// on. The result refers to head, whose memory is used again.
func Widen[E any](v *ring.View[E], w ring.Window, place, oldest uint64, older []ring.HeadMsg, head *ring.Head) ring.Window {
	*head = ring.Head{Msgs: head.Msgs[:0]}
	if h := w.Head; h != nil {
		head.Summary, head.SummaryFrom, head.SummaryTo = h.Summary, h.SummaryFrom, h.SummaryTo
		for i, msg := range h.Msgs {
			if at, _ := w.Edits.Place(msg.Seq); i >= h.Lead+h.Summary || h.Summary == 0 {
				if at >= oldest {
					break
				}
			}
			head.Msgs = append(head.Msgs, msg)
		}
		if h.Summary > 0 { // otherwise a selection finds the system messages itself
			head.Lead = h.Lead
		}
	}
	head.Msgs = append(head.Msgs, older...)
	head.Tokens = ring.TokensOf(head.Msgs)
	w.Head, w.LiveFrom = head, w.Edits.Up(place)
	w.Used = ring.Tokens(v, w)
	return w
}

// InsertByPlace adds a message of the log to a head that Widen has filled, unless it is there.
func InsertByPlace(w *ring.Window, msg ring.HeadMsg) {
	h := w.Head
	place, _ := w.Edits.Place(msg.Seq)
	at := indexOf(h, w.Edits, place)
	if place >= w.LiveFrom || slices.ContainsFunc(h.Msgs[:min(at+1, len(h.Msgs))], func(m ring.HeadMsg) bool { return m.Seq == msg.Seq }) {
		return
	}
	h.Msgs = slices.Insert(h.Msgs, at, msg)
	h.Tokens, w.Used = h.Tokens+uint64(msg.Tokens), w.Used+uint64(msg.Tokens)
}

// indexOf returns where a message of the log with this place belongs in h, after the summary.
func indexOf(h *ring.Head, edits *ring.Edits, place uint64) int {
	at := 0
	if h.Summary > 0 {
		at = h.Lead + h.Summary
	}
	for ; at < len(h.Msgs); at++ {
		if other, _ := edits.Place(h.Msgs[at].Seq); other >= place {
			break
		}
	}
	return at
}

// NeedsBefore reports whether the last selection might differ if its window had all messages
// before a place.
func (s *Selection) NeedsBefore(place uint64) bool { return s.oldest <= s.s.Up(s.after(place-1)) }

// HasUser reports whether a window has a message that begins an exchange.
func HasUser[E any](v *ring.View[E], w ring.Window, s *Selection) bool {
	s.begin(&v.Tail, w)
	return s.newestUser(s.fixed) >= 0
}

// LeadEnd returns the Options.LeadEnd with which a wider window has the system messages of w.
func LeadEnd[E any](v *ring.View[E], w ring.Window, s *Selection) int {
	s.begin(&v.Tail, w)
	end := 1
	for pos := s.s.Up(0); pos < s.lead; pos = s.s.Up(pos + 1) {
		end++
	}
	return end
}

// CompactionEnd returns the Options.CompactionEnd with which a wider window keeps the newest
// compaction of w. One that only the wider window has would be found by some replicas alone.
func CompactionEnd[E any](v *ring.View[E], w ring.Window, s *Selection) uint64 {
	s.begin(&v.Tail, w)
	if pos := s.compaction(s.s.Len()); pos >= 0 {
		return s.s.Place(pos) + 1
	}
	return 1
}

// Described returns a stored message with its facts.
func (s *Selection) Described(msg ring.HeadMsg) ring.HeadMsg {
	s.readFacts(&msg)
	return msg
}

// TrimToGrid returns the window that Select serves under a ceiling, with its system messages and
// summary in any case. s.Provisional then tells whether later reads may want messages that it
// lacks.
func TrimToGrid[E any](v *ring.View[E], w ring.Window, ceiling uint64, s *Selection) ring.Window {
	s.begin(&v.Tail, w)
	n := s.s.Len()
	if s.opt.Reduces() {
		s.reduceResults(ceiling)
	}
	if s.sum(0, n) <= ceiling || s.fixed == n {
		return w
	}
	fixed := s.sum(0, s.fixed)
	user, step := s.running(ceiling)
	s.findPins(user, step, 1<<64-1)
	c := s.cutOnGrid(ceiling, fixed, s.fixed, user, step)
	state := s.compaction(c.start)
	s.Provisional = s.Provisional || state >= 0 || s.exhausted && s.opt.Trimmed && len(s.before) > 0
	s.keep(0, s.fixed)
	s.keepMerged(c, state)
	start := max(s.kept[len(s.kept)-1].lo, s.fixed)
	for _, v := range s.savings {
		if v.how == Thinned {
			start = max(start, v.pos+1)
		}
	}
	if start <= s.s.Up(s.fixed) {
		return w
	}
	return s.window(w, w.Head, start)
}
