package legacy

import (
	"math/bits"
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// Extend returns the window after the messages from seq from through v.Last were appended to the log; w is the window
// before. A tool result whose call was cut out of the window earlier does not enter it (a hole). For a writer that has
// committed and not yet published: take v from Log.Pending. O(log pages) unless a call was ever cut.
func Extend[E any](v *ring.View[E], w ring.Window, from uint64) ring.Window {
	return extend(&v.Tail, w, from)
}

func extend(t *ring.Tail, w ring.Window, from uint64) ring.Window {
	if w.LiveFrom == 0 {
		w.LiveFrom = from
	}
	if from > t.Newest() {
		return w
	}
	w.Used += t.Cum(t.Newest()) - t.Cum(from-1)
	if w.Head == nil || !w.Head.CutCalls || t.NewestTool() < from {
		return w
	}
	s := ring.NewSpan(t, w)
	first := s.Pos(from)
	start, drops := orphans(&s, keep{prefix: first, start: first, end: s.Len()}, false)
	if start == first && len(drops) == 0 {
		return w
	}
	holes := slices.Clone(w.Head.Holes)
	for pos := first; pos < start; pos++ {
		w.Used -= uint64(s.Tokens(pos))
		holes = append(holes, s.Seq(pos))
	}
	for _, pos := range drops {
		w.Used -= uint64(s.Tokens(pos))
		holes = append(holes, s.Seq(pos))
	}
	head := *w.Head
	head.Holes = holes
	return ring.WithHead(w, head)
}

// Replace returns the window after a compaction that put msgs in place of all of w. The summary covers the seqs that
// it replaces, those of an earlier summary included.
func Replace[E any](v *ring.View[E], w ring.Window, msgs []ring.HeadMsg) ring.Window {
	s := ring.NewSpan(&v.Tail, w)
	_, calls := s.Next(0, s.Len(), ring.FlagToolCall)
	head := ring.Head{Msgs: msgs, Summary: len(msgs), CutCalls: calls || w.Head != nil && w.Head.CutCalls}
	for i := range msgs {
		head.Tokens += uint64(msgs[i].Tokens)
	}
	if len(msgs) > 0 {
		head.SummaryFrom, head.SummaryTo = ring.ReplacedRange(v, w)
	}
	return ring.WithHead(ring.Window{LiveFrom: v.Tail.Newest() + 1, Used: head.Tokens}, head)
}

// CutNewest returns the window of the newest limit messages of w, those of the head included, minus tool results whose
// call is thereby cut. w itself where it has no more than limit messages. A cut that drops no tool call costs
// O(log pages) and what it drops, and does not allocate where w has no head.
func CutNewest[E any](v *ring.View[E], w ring.Window, limit int) ring.Window {
	return cutNewest(&v.Tail, w, limit)
}

func cutNewest(t *ring.Tail, w ring.Window, limit int) ring.Window {
	s := ring.NewSpan(t, w)
	n := s.Len()
	limit = max(limit, 0)
	if n-len(s.Holes) <= limit {
		return w
	}
	start := n - limit
	for i := len(s.Holes) - 1; i >= 0 && s.Pos(s.Holes[i]) >= start; i-- {
		start--
	}
	var head ring.Head
	if w.Head != nil {
		head = *w.Head
	}
	var drops []int
	if _, calls := s.Next(0, start, ring.FlagToolCall); calls {
		head.CutCalls = true
		start, drops = orphans(&s, keep{start: start, end: n}, true)
	}

	w.Used = s.Sum(start, n)
	for _, pos := range drops {
		w.Used -= uint64(s.Tokens(pos))
	}
	cut := min(start, len(s.Head))
	for _, msg := range s.Head[:cut] {
		head.Tokens -= uint64(msg.Tokens)
	}
	head.Msgs = s.Head[cut:]
	if bits.Len(uint(len(head.Msgs))) < bits.Len(uint(len(s.Head))) {
		head.Msgs = slices.Clone(head.Msgs) // half of the old slice is gone: let go of what it holds on to
	}
	head.Summary = max(head.Summary-cut, 0)
	w.LiveFrom = s.From + uint64(start-cut)
	head.Holes = s.HolesFrom(w.LiveFrom)
	if len(drops) > 0 {
		drop(&s, &head, cut, drops)
	}
	if head.Summary == 0 {
		head.SummaryFrom, head.SummaryTo = 0, 0
	}
	return ring.WithHead(w, head)
}

// drop takes the messages at the positions drops out of head, whose Msgs start at position cut, and out of the live
// part.
func drop(s *ring.Span, head *ring.Head, cut int, drops []int) {
	head.Msgs = slices.Clone(head.Msgs)
	head.Holes = slices.Clone(head.Holes)
	for i := len(drops) - 1; i >= 0; i-- {
		pos := drops[i]
		if pos >= len(s.Head) {
			head.Holes = append(head.Holes, s.Seq(pos))
			continue
		}
		head.Tokens -= uint64(s.Head[pos].Tokens)
		head.Msgs = slices.Delete(head.Msgs, pos-cut, pos-cut+1)
		if pos-cut < head.Summary {
			head.Summary--
		}
	}
	slices.Sort(head.Holes)
}
