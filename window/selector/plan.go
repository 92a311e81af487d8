package selector

import (
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// plan says which messages stay. It is all that the cutter and the repairer share.
type plan struct {
	sizes

	kept    []stretch
	tail    int // where the messages begin that are served up to the end
	gap     int // the first position that is served differently than when it was appended
	changed int // the first position that was appended since the window last changed its start

	standIns []standIn
}

// stretch is a run of positions [lo, hi) that stays.
type stretch struct{ lo, hi int }

// beginPlan makes s an empty plan for a window.
func (s *plan) beginPlan(t *ring.Tail, w ring.Window) {
	s.open(ring.NewSpan(t, w))
	s.sources = s.sources[:0]
	s.findFixed(w.Head)
	s.resetSizes()
	s.kept = s.kept[:0]
	clear(s.standIns)
	s.standIns = s.standIns[:0]
	s.tail, s.gap, s.changed = 0, s.s.Len(), 0
}

// keep adds positions, which must lie behind those kept before.
func (s *plan) keep(lo, hi int) {
	if lo >= hi {
		return
	}
	if last := len(s.kept) - 1; last >= 0 && s.kept[last].hi == lo {
		s.kept[last].hi = hi
		return
	}
	s.kept = append(s.kept, stretch{lo, hi})
}

// keepJoined is keep for positions that may overlap the last ones kept, or follow them after places
// that edits have emptied.
func (s *plan) keepJoined(lo, hi int) {
	if last := len(s.kept) - 1; last >= 0 && lo <= s.s.Up(s.kept[last].hi) {
		lo = s.kept[last].hi
	}
	s.keep(lo, hi)
}

// served reports whether pos is kept.
func (s *plan) served(pos int) bool {
	for _, k := range slices.Backward(s.kept) { // the last stretch has most messages
		if k.lo <= pos && pos < k.hi {
			return true
		}
	}
	return false
}

// lacksMessages reports whether s.kept lacks a message, or has one without its tool steps.
func (s *plan) lacksMessages() bool {
	end := 0
	for _, k := range s.kept {
		if s.s.Up(end) < k.lo {
			return true
		}
		end = k.hi
	}
	return s.s.Up(end) < s.s.Len() || slices.ContainsFunc(s.savings, func(v saving) bool { return v.how == Thinned })
}

// noteChange records that the messages before pos may have been written with another window before
// them. The latest such position counts.
func (s *plan) noteChange(pos int) { s.changed = max(s.changed, pos) }

// findGap sets s.gap to the first position that is cut, cleared or thinned.
func (s *plan) findGap() {
	s.gap = 0
	for _, k := range s.kept {
		if k.lo > s.s.Up(s.gap) {
			break
		}
		s.gap = k.hi
	}
	// Messages may also be missing before or within the head.
	next := s.opt.Origin
	for pos := 0; pos <= len(s.s.Head) && pos < s.gap; pos++ {
		if place := s.s.Place(s.s.Up(pos)); place > s.s.Edits.Up(next) {
			s.gap = pos
		} else {
			next = max(next, place+1)
		}
	}
	for _, v := range s.savings {
		if v.how != Shortened {
			s.gap = min(s.gap, v.pos)
		}
	}
}

// servesStart reports whether the selection depends on where a policy has cut the window.
func (s *plan) servesStart() bool {
	if s.opt.Sliding && s.opt.Results > 0 {
		return true // results are cleared by the size of the whole window
	}
	first := s.s.Up(s.fixed)
	if s.tail <= first || s.opt.Sliding && s.served(first) && s.tail < s.newestUser(s.fixed) {
		return true
	}
	// The tail may begin with the first message after the policy's cut, or with a copy before it.
	for pos := s.s.Down(s.tail - 1); pos < len(s.s.Head); pos++ {
		if s.gapAfter(pos) {
			return true
		}
	}
	return false
}

// reduceResults applies the settings to as many of the newest messages as a ceiling can hold.
func (s *plan) reduceResults(ceiling uint64) {
	n, grid := s.s.Len(), s.grid(ceiling)
	limit := s.lookBack(ceiling)
	if ceiling == 0 {
		limit = 1<<64 - 1
	}
	if s.opt.MaxResult > 0 {
		s.reduceNewest(limit, 0, 0)
	}
	whole := s.sum(0, n)
	if s.opt.Results == 0 || ceiling == 0 || whole <= ceiling {
		return
	}
	since := s.phase(ceiling+1, grid) // tokens since results were last cleared
	end := s.suffix(s.fixed, n, min(since, whole-ceiling-1))
	s.noteChange(end)
	s.savings, s.reduced = s.savings[:0], s.reduced[:0]
	s.reduceNewest(limit, end, ceiling+grid) // with since, that is within the reach of every read
	if s.cleared > 0 {
		s.ahead = grid - 1 - since
	}
}
