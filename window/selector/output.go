package selector

import (
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// piece is what a walk over a Selection gives: positions [lo, hi) as they are stored, side by side
// in the log as far as they are behind the head, or the message at lo as the mark says.
type piece struct {
	lo, hi int
	edit   *mark
}

// walk goes over the messages served, in order.
type walk struct{ stretch, pos, mark int }

func (s *Selection) next(w *walk) (r piece, ok bool) {
	for w.stretch < len(s.kept) {
		k := s.kept[w.stretch]
		w.pos = s.s.Up(max(w.pos, k.lo))
		for w.pos < k.hi && s.s.Hole(w.pos) {
			w.pos = s.s.Up(w.pos + 1)
		}
		if w.pos >= k.hi {
			w.stretch++
			if s.isReordered() && w.stretch < len(s.kept) { // positions may go back
				w.pos = s.kept[w.stretch].lo
				w.mark, _ = slices.BinarySearchFunc(s.marks, w.pos, func(m mark, pos int) int { return m.pos - pos })
			}
			continue
		}
		for w.mark < len(s.marks) && s.marks[w.mark].pos < w.pos {
			w.mark++
		}
		r = piece{lo: w.pos, hi: s.s.Run(w.pos, k.hi)}
		if w.mark < len(s.marks) {
			m := &s.marks[w.mark]
			if m.pos == w.pos {
				w.pos++
				if m.from == m.to {
					continue
				}
				return piece{r.lo, w.pos, m}, true
			}
			r.hi = min(r.hi, m.pos)
		}
		if r.hi > len(s.s.Head) {
			if holes := s.s.HolesFrom(s.s.Seq(max(r.lo, len(s.s.Head)))); len(holes) > 0 {
				r.hi = min(r.hi, s.s.Pos(holes[0]))
			}
		}
		w.pos = r.hi
		return r, true
	}
	return piece{}, false
}

// count sums up what is served.
func (s *Selection) count() {
	s.Used, s.Messages, s.Fixed, s.Covered = 0, 0, 0, 0
	var w walk
	for r, ok := s.next(&w); ok; r, ok = s.next(&w) {
		s.Used += s.sum(r.lo, r.hi)
		s.Messages += r.hi - r.lo
		s.Fixed += max(0, min(r.hi, max(s.fixed, s.pinsEnd))-r.lo)
		s.Covered += s.coveredIn(r.lo, r.hi)
		s.segment(r.lo, r.hi)
	}
	s.Recounted = s.less(0, s.s.Len())
	s.Truncated = s.s.Count() - s.Messages
	s.placeStandIns()
}

// coveredIn returns how many of the positions [lo, hi) are copies of messages that the summary
// covers.
func (s *Selection) coveredIn(lo, hi int) (n int) {
	if s.s.Summary > 0 {
		lo = max(lo, s.s.Lead+s.s.Summary)
	}
	for pos := lo; pos < min(hi, len(s.s.Head)) && s.s.Place(pos) < s.opt.Origin; pos++ {
		n++
	}
	return n
}

// ThroughUser returns how many messages are served up to the newest one that begins an exchange,
// that one included.
func (s *Selection) ThroughUser() (n int) {
	user := max(s.newestUser(s.fixed), s.fixed-1)
	var w walk
	for r, ok := s.next(&w); ok && r.lo <= user; r, ok = s.next(&w) {
		n += min(r.hi, user+1) - r.lo
	}
	return n
}

// segment adds the positions [lo, hi) to the segments.
func (s *Selection) segment(lo, hi int) {
	for ; lo < min(hi, len(s.s.Head)); lo++ {
		if s.s.Summary > 0 && lo >= s.s.Lead && lo < s.s.Lead+s.s.Summary {
			if n := len(s.segs); n == 0 || !s.segs[n-1].Summary {
				s.segs = append(s.segs, ring.Segment{Summary: true, FromSeq: s.s.Covers[0], ToSeq: s.s.Covers[1]})
			}
			continue
		}
		s.live(s.s.Head[lo].Seq, s.s.Head[lo].Seq)
	}
	if lo < hi {
		from := s.s.At(lo)
		s.live(from, from+uint64(hi-lo)-1)
	}
}

func (s *Selection) live(from, to uint64) {
	if n := len(s.segs); n > 0 && !s.segs[n-1].Summary && s.segs[n-1].ToSeq+1 == from {
		s.segs[n-1].ToSeq = to
		return
	}
	s.segs = append(s.segs, ring.Segment{FromSeq: from, ToSeq: to})
}

// Segments describes the messages served, in order, with every gap between them. The slice belongs
// to s.
func (s *Selection) Segments() []ring.Segment { return s.segs }

// Append appends the JSON of the messages, separated by commas and without brackets.
func (s *Selection) Append(dst []byte) []byte {
	var w walk
	n := len(dst)
	for r, ok := s.next(&w); ok; r, ok = s.next(&w) {
		if r.edit != nil {
			dst = append(append(dst, s.edited[r.edit.from:r.edit.to]...), ',')
			continue
		}
		for ; r.lo < min(r.hi, len(s.s.Head)); r.lo++ {
			dst = append(append(dst, s.s.JSON(r.lo)...), ',')
		}
		if r.lo < r.hi {
			from := s.s.At(r.lo)
			dst = append(s.s.Tail.AppendMessages(dst, from, from+uint64(r.hi-r.lo)-1), ',')
		}
	}
	if len(dst) > n {
		dst = dst[:len(dst)-1]
	}
	return dst
}

// Each calls f with the JSON of every message served, in order. The bytes belong to the log. seq is
// that of a message that is served straight from the log, and 0 for any other.
func (s *Selection) Each(f func(json []byte, seq uint64)) {
	var w walk
	for r, ok := s.next(&w); ok; r, ok = s.next(&w) {
		if r.edit != nil {
			f(s.edited[r.edit.from:r.edit.to:r.edit.to], 0)
			continue
		}
		for ; r.lo < min(r.hi, len(s.s.Head)); r.lo++ {
			f(s.s.JSON(r.lo), 0)
		}
		if r.lo < r.hi {
			seq := s.s.At(r.lo)
			s.s.Tail.EachMessage(seq, seq+uint64(r.hi-r.lo)-1, func(json []byte) {
				f(json, seq)
				seq++
			})
		}
	}
}

// EachRun calls f with the seqs [from, to] of the messages that are served straight from the log.
func (s *Selection) EachRun(f func(from, to uint64)) {
	var w walk
	for r, ok := s.next(&w); ok; r, ok = s.next(&w) {
		if r.edit != nil {
			continue
		}
		for ; r.lo < min(r.hi, len(s.s.Head)); r.lo++ {
			if msg := &s.s.Head[r.lo]; msg.JSON == nil {
				f(msg.Seq, msg.Seq)
			}
		}
		if r.lo < r.hi {
			from := s.s.At(r.lo)
			f(from, from+uint64(r.hi-r.lo)-1)
		}
	}
}

// Reductions calls f for each message that is served with fewer tokens, oldest first.
func (s *Selection) Reductions(f func(seq uint64, how Reduction)) {
	// clean has marked every saving that is served.
	for i := range s.marks {
		if at, found := s.savingAt(s.marks[i].pos); found {
			f(s.seqAt(s.marks[i].pos), s.savings[at].how)
		}
	}
}
