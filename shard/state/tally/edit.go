package tally

import (
	"cmp"
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// Rewrite returns the window after an edit of the history, in which edits take the place of
// w.Edits. t has the new messages.
//
// The live part follows the edits by itself, since it is a part of the live view. In the head a
// message takes the place of the one that it replaces, and what was removed goes. What a summary
// covers stays covered.
func Rewrite(t *ring.Tail, w ring.Window, edits *ring.Edits) ring.Window {
	var head ring.Head
	if w.Head != nil {
		head = *w.Head
	}
	rewriteHead(&head, t, w.Edits, edits)
	w.Edits = edits
	head.Holes = slices.DeleteFunc(slices.Clone(head.Holes), edits.Left)
	w = ring.WithHead(w, head)
	s := ring.NewSpan(t, w)
	w.Used = head.Tokens + s.Sum(len(s.Head), s.Len())
	return w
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

// Restore returns the window in which msgs, the newest messages before a place, stand for
// everything before it. Unless they begin the conversation, it begins with their first exchange or
// whole step. Rewrite or Summarize must follow.
func Restore(w ring.Window, place uint64, msgs []ring.HeadMsg) ring.Window {
	first := place
	if len(msgs) > 0 {
		first, _ = w.Edits.Place(msgs[0].Seq)
		if w.Edits.Down(first-1) > 0 {
			msgs = fromBeginning(msgs)
			first = place
		}
	}
	if len(msgs) > 0 {
		first, _ = w.Edits.Place(msgs[0].Seq)
	}
	var head ring.Head
	if h := w.Head; h != nil {
		lead := h.Lead
		// A head that was restored does not count its system messages.
		for h.Summary == 0 && lead < min(len(h.Msgs), leadMax) && h.Msgs[lead].Flags&ring.FlagSystem != 0 {
			lead++
		}
		for _, msg := range h.Msgs[:lead] {
			if at, _ := w.Edits.Place(msg.Seq); at < first {
				head.Msgs = append(head.Msgs, msg)
			}
		}
		head.Holes = h.Holes
	}
	head.Lead = len(head.Msgs)
	head.Msgs = append(head.Msgs, msgs...)
	head.Tokens = ring.TokensOf(head.Msgs)
	w.LiveFrom = max(w.LiveFrom, place)
	return ring.WithHead(w, head)
}

// RestoreAfterSummary is Restore for a place after the summary, which stays. origin is the first
// place that it does not cover.
func RestoreAfterSummary(w ring.Window, origin, place uint64, msgs []ring.HeadMsg) ring.Window {
	if len(msgs) > 0 {
		if first, _ := w.Edits.Place(msgs[0].Seq); first > origin {
			msgs = fromBeginning(msgs)
		}
	}
	w.LiveFrom = max(w.LiveFrom, place)
	return WithCopies(w, origin, msgs)
}

// fromBeginning returns the messages from the first exchange on, or from the first whole step.
func fromBeginning(msgs []ring.HeadMsg) []ring.HeadMsg {
	if at := slices.IndexFunc(msgs, func(m ring.HeadMsg) bool { return m.Flags&ring.FlagBegins != 0 }); at >= 0 {
		return msgs[at:]
	}
	w := walk{s: ring.NewSpan(&ring.Tail{}, ring.Window{LiveFrom: 1, Head: &ring.Head{Msgs: msgs}})}
	return msgs[w.stepAfter(1, 0, len(msgs)):]
}

// WithCopies returns w with msgs among the copies of its head. It leaves out those that the head
// has, that are not in the live view any more, or that do not stand between origin and LiveFrom.
func WithCopies(w ring.Window, origin uint64, msgs []ring.HeadMsg) ring.Window {
	var head ring.Head
	if w.Head != nil {
		head = *w.Head
	}
	fixed := 0
	if head.Summary > 0 {
		fixed = head.Lead + head.Summary
	} else {
		head.Lead = 0 // a walk finds the system messages itself
	}
	placeOf := func(m ring.HeadMsg) uint64 {
		place, _ := w.Edits.Place(m.Seq)
		return place
	}
	copies := slices.Clone(head.Msgs[fixed:])
	for _, msg := range msgs {
		if place := placeOf(msg); place >= origin && place < w.LiveFrom {
			copies = append(copies, msg)
		}
	}
	slices.SortStableFunc(copies, func(a, b ring.HeadMsg) int { return cmp.Compare(placeOf(a), placeOf(b)) })
	copies = slices.CompactFunc(copies, func(a, b ring.HeadMsg) bool { return a.Seq == b.Seq })
	w.Used -= head.Tokens
	head.Msgs = slices.Concat(head.Msgs[:fixed], copies)
	head.Tokens = ring.TokensOf(head.Msgs)
	w.Used += head.Tokens
	return ring.WithHead(w, head)
}
