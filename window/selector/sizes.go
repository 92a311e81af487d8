package selector

import (
	"sort"

	"github.com/fastpaca/context-store/internal/message"
)

// sizes tells how many tokens messages have as they are served: shortened, cleared, thinned or
// counted anew.
type sizes struct {
	reader

	recounts []recount
	savings  []saving // newest first
	older    []saving // scratch of reduceOld
	thins    []saving // replies that a candidate has thinned
	reduced  []byte   // JSON of both
	ahead    uint64   // tokens until tool results are cleared again
	cleared  int      // results before this position are cleared
	files    Files    // what newer results have left of Options.Files
	shares   []uint64
	text     []byte
	drop     []bool // the parts that the message at hand loses

	// leads has the first part that is no reasoning of each message of a step: see strip.go.
	leads []message.Kind
	// strippedLen is the length of the head that Strip has made last.
	strippedLen int
}

func (s *sizes) resetSizes() {
	s.recounts = s.recounts[:0]
	s.savings = s.savings[:0]
	s.thins = s.thins[:0]
	s.reduced = s.reduced[:0]
	s.ahead, s.cleared = 0, 0
	s.files = s.opt.Files
}

// sum returns the tokens of the positions [lo, hi).
func (s *sizes) sum(lo, hi int) uint64 {
	s.spend(1)
	n := s.s.Sum(lo, hi) - s.less(lo, hi)
	if len(s.savings) > 0 && lo < hi {
		n -= min(s.savedFrom(lo)-s.savedFrom(hi), n)
	}
	return n
}

// suffix returns the smallest position in [lo, hi] such that the messages from there on have at
// most room tokens.
func (s *sizes) suffix(lo, hi int, room uint64) int {
	s.spend(1)
	if len(s.savings) > 0 {
		return lo + sort.Search(hi-lo, func(i int) bool { return s.sum(lo+i, hi) <= room })
	}
	// Each round passes one recounted message. The last finds none.
	for range len(s.recounts) + 1 {
		at := lo - 1 // of the last recounted message in [lo, hi)
		for _, r := range s.recounts {
			if r.pos < hi {
				at = max(at, r.pos)
			}
		}
		start := s.s.Suffix(at+1, hi, room)
		if at < lo || start > at+1 {
			return start
		}
		room -= s.s.Sum(at+1, hi)
		tokens := s.sum(at, at+1)
		if tokens > room {
			return at + 1
		}
		room -= tokens
		hi = at
	}
	return hi
}

// phase returns how many tokens of the live view follow the newest of the lines that lie at offset
// and at every multiple of grid from there.
func (s *sizes) phase(offset, grid uint64) uint64 {
	total := int64(s.s.Tail.Cum(s.s.Tail.Newest()) - s.opt.Skew - s.less(0, s.s.Len()) - offset)
	return uint64((total%int64(grid) + int64(grid)) % int64(grid))
}

// exceededSince returns the first position that was appended after something that grows with the
// window, and has size tokens now, passed a limit. It is the end if that has not happened yet.
func (s *sizes) exceededSince(size, limit uint64) int {
	if size <= limit {
		return s.s.Len()
	}
	return s.suffix(0, s.s.Len(), size-limit-1)
}
