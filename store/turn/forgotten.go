package turn

import "slices"

// After a restart the leader lacks the fingerprint of a purged message if it cannot open a stored
// one (seal.go): the node has no secret or a new one, or an older release has made the purge. A
// message of a resent history that stands for no stored one may then be a copy that the client has
// moved. Nothing can decide that, so the model does not get it.

// countForgotten counts the purged messages whose fingerprints the leader does not have.
func (m *matcher) countForgotten() (n int) {
	if !m.rememberedAnywhere()[0] {
		return 0
	}
	last := m.log.Last()
	for place := last - min(last, MaxCompared) + 1; place <= last; place++ {
		if m.log.CountPurged(place, place) == 0 {
			continue
		}
		if former, _ := m.log.Former(place); former.hash == 0 {
			n++
		}
	}
	return n
}

// judgeStrays drops the strays, or else the replies among them, if there are enough forgotten messages
// that they can all be copies.
func (s *sweep) judgeStrays() {
	if !s.Seeks { // those of the parent do not tie the request to this context
		s.unplaced += s.Forgotten
	}
	if len(s.strays) > s.unplaced {
		s.strays = slices.DeleteFunc(s.strays, func(e entry) bool { return !e.reply })
	}
	if len(s.strays) > s.unplaced {
		return
	}
	for _, e := range s.strays {
		s.drop(e, 0)
	}
}

// blankKind tells blank messages apart: system messages by their text, and the others only by
// whether the model has written them.
type blankKind struct {
	prompt uint64
	empty  bool
}

func blankKindOf(blank Print) blankKind { return blankKind{blank.arguments, blank.empty} }

// judgeBlanks drops the blank messages of a span, such as reasoning and system messages, if the request
// has more of their kind than the live view. A purged one leaves no hash, so it looks forgotten.
func (s *sweep) judgeBlanks(g span) {
	last := s.log.Last()
	from, place := 0, last-min(last, MaxCompared)+1
	if g.older.sent >= 0 {
		from, place = s.resent[g.older.sent].index()+1, s.slots[g.older.slot].place+1
	}
	end, placeEnd := from, last+1
	if g.newer.slot < len(s.slots) {
		end, placeEnd = s.resent[g.newer.sent].index(), s.slots[g.newer.slot].place
	} else if g.newer.sent > 0 { // what follows the history is new
		end = s.resent[g.newer.sent-1].index() + 1
	}
	surplus := map[blankKind]int{}
	for ; place < placeEnd; place++ {
		if s.log.Down(place) == place && s.log.Shown(place).IsBlank() {
			surplus[blankKindOf(s.log.Shown(place))]--
		}
	}
	for _, print := range s.request[from:end] {
		if print.IsBlank() {
			surplus[blankKindOf(print)]++
		}
	}
	for i, print := range s.request[from:end] {
		if print.IsBlank() && surplus[blankKindOf(print)] > 0 {
			s.copies[from+i] = 0
		}
	}
}
