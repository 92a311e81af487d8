package selector

// The newest question often means nothing without the exchange before it: "yes", or "sum it up".
// So its dialogue stays at any size that fits, or else a part of it.

// extent is how much of the previous exchange stays. The larger ones come first.
type extent uint8

const (
	wholeExchange extent = iota // if it has no tool steps
	questionAndReply
	replyAlone
	noExchange
)

// addPrevious adds an extent of the previous exchange to s.before, for a tail that begins at start.
// If the exchange has no such extent, or that is too far from the tail, it adds a smaller one.
// opened says that a user message stands before it.
func (s *cutter) addPrevious(e extent, start int, opened bool) {
	q := &s.search
	if q.previous >= q.user || e == noExchange {
		return
	}
	// A read looks only so far, so in a long tool loop the exchange leaves together with a cut.
	reach := s.dialogueReach(start)
	near := s.s.Place(q.previous) >= reach
	hasQuestion := s.begins(q.previous)
	whole := e == wholeExchange && !s.isToolStep(q.previous) && !s.hasSteps(q.previous, q.user)
	if whole && near && (opened || !s.cannotBegin(q.previous, q.user)) {
		s.before = append(s.before, outlined{stretch: stretch{q.previous, q.user}, bare: s.arrivesBare(q.previous)})
		return
	}
	lo := q.previous
	if hasQuestion {
		lo++
	}
	reply, ok := s.finalReply(lo, q.user)
	if e <= questionAndReply && near && hasQuestion {
		s.before = append(s.before, outlined{stretch: stretch{q.previous, lo}, bare: !ok && s.hasActed(q.previous)})
		opened = true
	}
	if ok && s.s.Place(reply.lo) >= reach && (opened || !s.cannotBegin(reply.lo, q.user)) {
		s.reduceOld(reply.lo, reply.hi)
		s.before = append(s.before, reply)
	}
}

// sizeWith returns the tokens of a cut at start, from the newest question on, with an extent of the
// previous exchange. It overwrites s.before.
func (s *cutter) sizeWith(e extent, start int) uint64 {
	s.before = s.before[:0]
	s.addPrevious(e, start, s.search.hasOpening || s.search.dialogueMayOpen)
	if start == s.search.user {
		return s.sizeOfCut(cut{-1, start})
	}
	return s.sizeOfCut(cut{s.search.user, start})
}

// reserve chooses what stays beside every cut in the running exchange: its first step if Claude
// needs that, and as much of the previous exchange as fits.
func (s *cutter) reserve() {
	q := &s.search
	q.firstEnd = s.firstStep(q.user, q.step, q.room/2)
	if q.firstEnd > 0 && !s.fitsBesideNewest(noExchange) {
		q.firstEnd = 0
	}
	q.reserved = wholeExchange
	for q.reserved < noExchange && !s.fitsBesideNewest(q.reserved) {
		q.reserved++
	}
}

// tokensOf returns the tokens that an extent of the previous exchange adds to a cut.
func (s *cutter) tokensOf(e extent) uint64 {
	if s.search.previous == s.search.user {
		return 0
	}
	return s.sizeWith(e, s.search.user) - s.sizeWith(noExchange, s.search.user)
}

// fitsBesideNewest reports whether an extent of the previous exchange fits beside the messages that
// always stay, and beside the first step if Claude needs its signed thinking.
func (s *cutter) fitsBesideNewest(e extent) bool {
	q := &s.search
	first, newest := s.sum(q.user+1, q.firstEnd), s.sum(q.step, s.s.Len())
	size := s.tokensOf(e) + s.sizeWith(noExchange, q.step) + first
	switch {
	case size <= q.room:
		return true
	case size-newest <= q.room:
		s.noteChange(q.step + 1) // it may have stayed until the newest step came
	case size-newest-first <= q.room:
		s.noteChange(q.firstEnd) // or until the first one did
	}
	return false
}
