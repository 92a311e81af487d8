package legacy

import (
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/tally"
)

// Rewrite returns the window after an edit of the history: edits have taken the place of w.Edits,
// and the messages from seq first on are new. For a writer that has committed them, as Grow.
func Rewrite[E any](v *ring.View[E], w ring.Window, edits *ring.Edits, first uint64, s *Selection) ring.Window {
	return s.resume(&v.Tail, tally.Rewrite(&v.Tail, w, edits), first)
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
