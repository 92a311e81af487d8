package selector

import "github.com/fastpaca/context-store/ring"

// A selection looks at a bounded part of the live view. These functions tell a read how far back
// that part reaches. Their results are the same for every window that is long enough.

// SearchMax is how many messages before a place UserThrough looks at.
const SearchMax = searchMax

// Horizon returns the place of the newest message from which on the window has more than so many
// tokens, or 0 if all of it has no more. Tool results count as a selection under ceiling serves
// them.
func Horizon(t *ring.Tail, w ring.Window, ceiling, tokens uint64, s *Selection) (place uint64) {
	s.begin(t, w)
	s.lead, s.fixed = 0, 0
	if s.opt.Reduces() {
		s.reduceResults(ceiling)
	}
	pos := s.s.Down(s.suffix(0, s.s.Len(), tokens) - 1)
	if pos < 0 {
		return 0
	}
	return s.s.Place(pos)
}

// UserThrough returns the place of the newest message that begins an exchange, among the limit
// newest ones through a place. It is 0 if there is none.
func UserThrough(t *ring.Tail, w ring.Window, through uint64, limit int, s *Selection) (place uint64) {
	s.begin(t, w)
	pos := s.userBefore(s.after(through), 0, limit)
	if pos < 0 {
		return 0
	}
	return s.s.Place(pos)
}

// Lead returns the system messages at the start of a window, and the tokens that they have. end is
// the place of the last of them, 0 if there is none.
func Lead(t *ring.Tail, w ring.Window, s *Selection) (tokens, end uint64) {
	s.begin(t, w)
	for pos := s.s.Up(0); pos < s.lead && s.s.Place(pos) > 0; pos = s.s.Up(pos + 1) {
		tokens += uint64(s.s.Tokens(pos))
		end = s.s.Place(pos)
	}
	return tokens, end
}
