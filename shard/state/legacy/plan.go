package legacy

import (
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// Plan is what one read serves of a window: the part that fits a ceiling. It holds on to the pages of the View it was
// made from.
type Plan struct {
	Used      uint64 // tokens of the messages served; never above the ceiling
	Messages  int    // messages served
	Truncated int    // messages of the window left out

	s       ring.Span
	keep    keep
	drops   []int // positions in [keep.start, keep.end) that lost their call, ascending
	summary int
	from    uint64 // what the summary stands for
	to      uint64
	segs    [3]Segment
	nsegs   int
}

// Fit returns the part of the window that has at most ceiling tokens. What is left out first are the oldest messages
// that are neither summary nor a system message at the very start of the window; then the oldest of the summary; then
// that system message. Tool results whose call is left out go, too. O(log pages + log page) where the window has
// neither head nor tool messages, with no allocation; O(1) where all of it fits.
func Fit[E any](v *ring.View[E], w ring.Window, ceiling uint64) Plan {
	return fit(&v.Tail, w, ceiling)
}

func fit(t *ring.Tail, w ring.Window, ceiling uint64) Plan {
	s := ring.NewSpan(t, w)
	n := s.Len()
	p := Plan{s: s, Used: w.Used, keep: keep{end: n}}
	if w.Head != nil && w.Head.Summary > 0 {
		p.summary, p.from, p.to = w.Head.Summary, w.Head.SummaryFrom, w.Head.SummaryTo
	}
	count := n - len(s.Holes)
	if w.Used > ceiling {
		p.keep = cutToCeiling(&s, p.summary, ceiling)
		p.keep.start, p.drops = orphans(&s, p.keep, true)
		p.Used = s.Sum(0, p.keep.prefix) + s.Sum(p.keep.start, p.keep.end)
		for _, pos := range p.drops {
			p.Used -= uint64(s.Tokens(pos))
		}
	}
	p.Messages = p.keep.prefix + p.keep.end - p.keep.start - len(p.drops)
	if p.keep.end > len(s.Head) {
		p.Messages -= len(s.HolesFrom(s.Seq(max(p.keep.start, len(s.Head)))))
	}
	p.Truncated = count - p.Messages
	p.segments()
	return p
}

// cutToCeiling chooses what stays under a ceiling that the window exceeds, without regard to pairs.
func cutToCeiling(s *ring.Span, summary int, ceiling uint64) keep {
	n := s.Len()
	lead, leadTokens := 0, uint64(0)
	if n > 0 && s.Flags(0)&ring.FlagSystem != 0 {
		lead, leadTokens = 1, uint64(s.Tokens(0))
	}
	prefix := max(summary, lead)
	if fixed := s.Sum(0, prefix); fixed <= ceiling {
		return keep{prefix: prefix, start: s.Suffix(prefix, n, ceiling-fixed), end: n}
	}
	if leadTokens > ceiling {
		return keep{}
	}
	return keep{prefix: lead, start: s.Suffix(lead, summary, ceiling-leadTokens), end: summary}
}

// Append appends the JSON of the messages, separated by commas and without brackets.
func (p *Plan) Append(dst []byte) []byte {
	n := len(dst)
	dst = p.appendRange(dst, 0, p.keep.prefix)
	dst = p.appendRange(dst, p.keep.start, p.keep.end)
	if len(dst) > n {
		dst = dst[:len(dst)-1]
	}
	return dst
}

// Each calls f with the JSON of every message served, in order. The bytes belong to the log.
func (p *Plan) Each(f func(json []byte)) {
	for _, r := range [...][2]int{{0, p.keep.prefix}, {p.keep.start, p.keep.end}} {
		for lo, end, ok := p.run(r[0], r[1]); ok; lo, end, ok = p.run(end, r[1]) {
			for ; lo < end; lo++ {
				f(p.s.JSON(lo))
			}
		}
	}
}

// Len returns how many bytes Append appends.
func (p *Plan) Len() int {
	n := p.rangeLen(0, p.keep.prefix) + p.rangeLen(p.keep.start, p.keep.end)
	return max(n-1, 0)
}

// Segments describes the messages in order: the summary, if any of it is left, then what is live. A system message
// that was kept though messages behind it were not is a segment of its own. The slice belongs to p.
func (p *Plan) Segments() []Segment { return p.segs[:p.nsegs] }

func (p *Plan) appendRange(dst []byte, lo, hi int) []byte {
	for lo, end, ok := p.run(lo, hi); ok; lo, end, ok = p.run(end, hi) {
		for ; lo < min(end, len(p.s.Head)); lo++ {
			dst = append(dst, p.s.Head[lo].JSON...)
			dst = append(dst, ',')
		}
		if lo < end {
			dst = p.s.Tail.AppendMessages(dst, p.s.Seq(lo), p.s.Seq(end)-1)
			dst = append(dst, ',')
		}
	}
	return dst
}

func (p *Plan) rangeLen(lo, hi int) (n int) {
	for lo, end, ok := p.run(lo, hi); ok; lo, end, ok = p.run(end, hi) {
		for ; lo < min(end, len(p.s.Head)); lo++ {
			n += len(p.s.Head[lo].JSON) + 1
		}
		if lo < end {
			n += p.s.Tail.MessagesLen(p.s.Seq(lo), p.s.Seq(end)-1) + 1
		}
	}
	return n
}

// run returns the first run [from, to) of positions in [lo, hi) that has neither a hole nor a drop in it.
func (p *Plan) run(lo, hi int) (from, to int, ok bool) {
	for lo < hi && p.left(lo) {
		lo++
	}
	if lo >= hi {
		return 0, 0, false
	}
	to = hi
	if i, _ := slices.BinarySearch(p.drops, lo); i < len(p.drops) {
		to = min(to, p.drops[i])
	}
	if to > len(p.s.Head) {
		if holes := p.s.HolesFrom(p.s.Seq(max(lo, len(p.s.Head)))); len(holes) > 0 {
			to = min(to, p.s.Pos(holes[0]))
		}
	}
	return lo, to, true
}

// left reports whether the message at pos is left out though it lies in a range that stays.
func (p *Plan) left(pos int) bool {
	_, drop := slices.BinarySearch(p.drops, pos)
	return drop || p.s.Hole(pos)
}

func (p *Plan) segments() {
	if p.summary > 0 {
		_, _, some := p.run(0, min(p.keep.prefix, p.summary))
		if !some {
			_, _, some = p.run(p.keep.start, min(p.keep.end, p.summary))
		}
		if some {
			p.add(Segment{Summary: true, FromSeq: p.from, ToSeq: p.to})
		}
	}
	p.live(p.summary, p.keep.prefix)
	p.live(max(p.keep.start, p.summary), p.keep.end)
}

// live adds the segment of the messages in [lo, hi), none of which is of the summary.
func (p *Plan) live(lo, hi int) {
	for ; lo < hi && p.left(lo); lo++ {
	}
	for ; lo < hi && p.left(hi-1); hi-- {
	}
	if lo >= hi {
		return
	}
	p.add(Segment{FromSeq: p.seqAt(lo), ToSeq: p.seqAt(hi - 1)})
}

func (p *Plan) seqAt(pos int) uint64 {
	if pos < len(p.s.Head) {
		return p.s.Head[pos].Seq
	}
	return p.s.Seq(pos)
}

func (p *Plan) add(s Segment) {
	p.segs[p.nsegs] = s
	p.nsegs++
}

// Segment is a run of the messages of a Plan or a Selection.
type Segment = ring.Segment
