package legacy

import (
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// Rewrite returns the window after an edit of the history: edits have taken the place of w.Edits,
// and the messages from seq first on are new. For a writer that has committed them, as Grow.
//
// The live part follows the edits by itself, since it is a part of the live view. In the head a
// message takes the place of the one that it replaces, and what was removed goes. What a summary
// covers stays covered.
func Rewrite[E any](v *ring.View[E], w ring.Window, edits *ring.Edits, first uint64, s *Selection) ring.Window {
	t := &v.Tail
	var head ring.Head
	if w.Head != nil {
		head = *w.Head
	}
	rewriteHead(&head, t, w.Edits, edits)
	w.Edits = edits
	head.Holes = slices.DeleteFunc(slices.Clone(head.Holes), func(seq uint64) bool {
		return edits.Left(seq)
	})
	w = ring.WithHead(w, head)
	s.open(ring.NewSpan(t, w))
	w.Used = head.Tokens + s.s.Sum(len(s.s.Head), s.s.Len())
	return s.resume(t, w, first)
}

// rewriteHead replaces the messages of h that have lost their place by their successors.
func rewriteHead(h *ring.Head, t *ring.Tail, old, edits *ring.Edits) {
	gone := func(m *ring.HeadMsg) bool {
		_, ok := edits.Place(m.Seq)
		return m.Seq > 0 && !ok
	}
	for i := range h.Waiting {
		if gone(&h.Waiting[i]) {
			h.Waiting = nil
			break
		}
	}
	at := slices.IndexFunc(h.Msgs, func(m ring.HeadMsg) bool { return gone(&m) })
	if at < 0 {
		return
	}
	msgs, lead := slices.Clone(h.Msgs[:at]), h.Lead
	for i := at; i < len(h.Msgs); i++ {
		msg := h.Msgs[i]
		if gone(&msg) {
			place, _ := old.Place(msg.Seq)
			seq := edits.Shown(place)
			msg = t.HeadMsg(seq)
			// Before a summary stand system messages alone.
			if seq == 0 || i < lead && h.Summary > 0 && msg.Flags&ring.FlagSystem == 0 {
				if i < lead {
					h.Lead--
				}
				continue
			}
			msg = msg.Clone()
		}
		if msg.Flags&ring.FlagSystem == 0 && h.Summary == 0 {
			h.Lead = min(h.Lead, len(msgs))
		}
		msgs = append(msgs, msg)
	}
	h.Msgs, h.Tokens = msgs, ring.TokensOf(msgs)
}

// Reaches says whether a window has what comes right before a place, so that a model can go on from
// there. summarized is the newest place that a summary has covered, 0 for none.
func Reaches(w ring.Window, place, summarized uint64) bool {
	before := w.Edits.Down(place - 1)
	switch {
	case summarized >= place:
		return false
	case before <= summarized, before >= w.LiveFrom:
		return true
	case w.Head == nil:
		return false
	}
	seq := w.Edits.Shown(before)
	return slices.ContainsFunc(w.Head.Msgs, func(m ring.HeadMsg) bool { return m.Seq == seq })
}

// Restore returns the window in which msgs stand for everything before a place. They are the newest
// messages there, and as many as a window should have. For a rewrite from a place that the window
// does not reach.
func Restore(w ring.Window, place uint64, msgs []ring.HeadMsg, s *Selection) ring.Window {
	if len(msgs) > 0 {
		if first, _ := w.Edits.Place(msgs[0].Seq); w.Edits.Down(first-1) > 0 {
			msgs = s.fromBeginning(msgs)
		}
	}
	first := place
	if len(msgs) > 0 {
		first, _ = w.Edits.Place(msgs[0].Seq)
	}
	var head ring.Head
	if w.Head != nil {
		head.CutCalls = w.Head.CutCalls
		lead := w.Head.Lead
		// A head that was restored or stripped does not count its system messages.
		for h := w.Head; s.opt.Keep && h.Summary == 0 && lead < min(len(h.Msgs), leadMax) && h.Msgs[lead].Flags&ring.FlagSystem != 0; {
			lead++
		}
		for _, msg := range w.Head.Msgs[:lead] {
			if at, _ := w.Edits.Place(msg.Seq); at < first {
				head.Msgs = append(head.Msgs, msg)
			}
		}
		head.Holes = w.Head.Holes
	}
	head.Lead = len(head.Msgs)
	head.Msgs = append(head.Msgs, msgs...)
	head.Tokens = ring.TokensOf(head.Msgs)
	w.LiveFrom = max(w.LiveFrom, place)
	return ring.WithHead(w, head)
}

// fromBeginning returns the messages from the first exchange on, or from the first step that is
// whole. Others came before them.
func (s *Selection) fromBeginning(msgs []ring.HeadMsg) []ring.HeadMsg {
	s.open(ring.NewSpan(&ring.Tail{}, ring.Window{LiveFrom: 1, Head: &ring.Head{Msgs: msgs}}))
	if at := s.nextUser(0, len(msgs)); at < len(msgs) {
		return msgs[at:]
	}
	return msgs[s.nextStep(1, 0, len(msgs)):]
}
