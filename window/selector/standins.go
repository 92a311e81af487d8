package selector

import (
	"slices"

	"github.com/fastpaca/context-store/internal/message"
)

// standIn is a message.StandIn with its place in the window.
type standIn struct {
	message.StandIn
	of    int // the position of its call
	after int // that of the message which it follows
	index int // of that message among those served
}

// placeStandIns finds the index of each stand-in, puts them in that order, and counts their tokens.
func (s *Selection) placeStandIns() {
	if len(s.standIns) == 0 {
		return
	}
	// A late result is served out of order, so the walk has to search.
	slices.SortStableFunc(s.standIns, func(a, b standIn) int { return a.after - b.after })
	served := 0
	var w walk
	for r, ok := s.next(&w); ok; r, ok = s.next(&w) {
		i, _ := slices.BinarySearchFunc(s.standIns, r.lo, func(v standIn, pos int) int { return v.after - pos })
		for ; i < len(s.standIns) && s.standIns[i].after < r.hi; i++ {
			s.standIns[i].index = served + s.standIns[i].after - r.lo
		}
		served += r.hi - r.lo
	}
	slices.SortStableFunc(s.standIns, func(a, b standIn) int { return a.index - b.index })

	tokens := uint64(len(s.standIns)) * message.ResultStandInTokens
	s.Used += tokens
	s.Room -= min(tokens, s.Room)
}

// HasStandIns reports whether StandInsAfter returns any.
func (s *Selection) HasStandIns() bool { return len(s.standIns) > 0 }

// StandInsAfter returns the stand-ins that follow the served message with an index. They are valid
// until the next call.
func (s *Selection) StandInsAfter(index int) []message.StandIn {
	s.following = s.following[:0]
	i, _ := slices.BinarySearchFunc(s.standIns, index, func(v standIn, index int) int { return v.index - index })
	for ; i < len(s.standIns) && s.standIns[i].index == index; i++ {
		s.following = append(s.following, s.standIns[i].StandIn)
	}
	return s.following
}

// OpenCalls calls f for each call that Options.KeepOpenCalls has kept. seq is that of its message.
func (s *Selection) OpenCalls(f func(seq uint64, result *message.StandIn)) {
	for i := range s.standIns {
		f(s.seqAt(s.standIns[i].of), &s.standIns[i].StandIn)
	}
}
