package turn

import (
	"maps"
	"slices"
)

// The third stage of Match keeps the invariant in the package's comment. It pairs the resent messages
// with the live and the purged ones, and so does not depend on where the request was placed:
//
//	stored   q1 a1 x  x  q3 a3        x were q2 and a2
//	sent     q1 a1 q2' a2 q3 a3 q4    a2 has a purged hash, and q2' stands where q2 stood
//
// positions.go judges the messages between two pairs, and forgotten.go those that stand nowhere.

// slot is a place that has a live message, or had one that was purged. The Print of a purged
// message is blank if the leader has forgotten it.
type slot struct {
	Print
	place  uint64
	purged bool
	// joinedForm is the hash of the client's version of a live reply that follows a purged one in its
	// answer. That version may have both texts.
	joinedForm uint64
}

func (s slot) isForgotten() bool { return s.purged && s.hash == 0 }

// alignment has both lists of a context with purges, oldest first.
type alignment struct {
	*matcher
	resent []entry
	slots  []slot
	// forms are the hashes that a copy of each slot may have: those of the message, of its text before
	// an edit through the API, and of the client's version. Unknown ones are 0.
	forms  [][3]uint64
	purged map[uint64]bool // the forms of the purged messages, and each joinedForm
	known  map[uint64]bool // the hashes of all others, also of hidden ones
}

// align returns the alignment, or nil if nothing was purged.
func (m *matcher) align() *alignment {
	hasPurges := len(m.rememberedAnywhere()) > 0 || m.Forgotten > 0
	if m.aligned != nil || !hasPurges {
		return m.aligned
	}
	a := &alignment{matcher: m, purged: maps.Clone(m.rememberedAnywhere()), known: map[uint64]bool{}}
	a.resent = slices.Clone(m.sent.list[:m.sent.count()])
	slices.Reverse(a.resent)
	a.readSlots()
	m.aligned = a
	return a
}

func (a *alignment) readSlots() {
	followsPurgedReply := false
	last := a.log.Last()
	for place := last - min(last, MaxCompared) + 1; place <= last; place++ {
		former, purged := a.log.Former(place)
		s := slot{Print: former, place: place, purged: purged}
		version := a.log.Resent(place)
		if !purged {
			a.known[former.hash] = true
			if a.log.Down(place) != place || a.log.Shown(place).IsBlank() {
				continue
			}
			s.Print = a.log.Shown(place)
			a.known[s.hash] = true
			// A purged message may have moved to the place of one that the client has deleted.
			if version.guessed || a.purged[version.hash] {
				version = Print{}
			}
			// A shorter version has no further text. The purged reply is then an earlier attempt.
			if s.reply && followsPurgedReply && version.letters > s.letters {
				s.joinedForm = version.hash
				a.purged[version.hash] = true
			}
		}
		followsPurgedReply = !s.asks() && (followsPurgedReply || purged && s.reply)
		a.slots = append(a.slots, s)
		a.forms = append(a.forms, [3]uint64{s.hash, former.hash, version.hash})
	}
}

// sweep is one search for copies of purged messages in the history of a request.
type sweep struct {
	*alignment
	// copies has the last place of the question or answer that each copy stands for, or 0, by its
	// index in the request.
	copies map[int]uint64
	// reached is the newest place that a message of the history is paired with, or stands for.
	reached uint64
	// strays are the unknown messages that stand for no stored one, and unplaced counts the
	// forgotten ones that no message stands for.
	strays   []entry
	unplaced int
}

// findCopies searches the first count resent messages. sameEnd says that they end where the stored
// history ends, unlike those of another thread or branch.
func (a *alignment) findCopies(count int, sameEnd bool) *sweep {
	s := &sweep{alignment: a, copies: map[int]uint64{}}
	pairs := a.pairHistory(count, sameEnd)
	older := pair{-1, -1}
	for _, newer := range pairs {
		s.judgeSpan(span{older: older, newer: newer, endsAlike: true})
		e, paired := a.resent[newer.sent], a.slots[newer.slot]
		if paired.purged || e.hash == paired.joinedForm {
			s.drop(e, paired.place)
		}
		s.reached = max(s.reached, paired.place)
		older = newer
	}
	s.judgeSpan(span{older: older, newer: pair{count, len(a.slots)}, endsAlike: sameEnd, isUnpaired: len(pairs) == 0})
	// In the mode Record, a linked context may have the thread.
	mayBeElsewhere := a.Record && !a.Linked && len(pairs) == 0
	if a.Quotes && !mayBeElsewhere {
		s.judgeStrays()
	}
	return s
}

func (a *alignment) pairHistory(count int, sameEnd bool) []pair {
	hashes := make([]uint64, count)
	for i, e := range a.resent[:count] {
		hashes[i] = e.hash
	}
	pairs := pairUp(hashes, a.forms)
	// One equal reply, such as "OK", may as well be the copy of a later one that is forgotten.
	isLoneReply := len(pairs) == 1 && pairs[0].sent > 0 && a.resent[pairs[0].sent].reply && !a.resent[pairs[0].sent].joined
	if isLoneReply && sameEnd && a.slots[len(a.slots)-1].isForgotten() {
		return nil
	}
	return pairs
}

func (s *sweep) drop(e entry, place uint64) {
	s.copies[e.index()] = place
	s.reached = max(s.reached, place)
}

// redact sets Purged, and finds a Revived input. Every result of Match passes here, wherever its request was placed.
func (m *matcher) redact() {
	// A request with only new input asks only for the newest exchange, and so reads no others.
	hasOnlyInput := m.sent.count() == 1 && m.First == 0
	if hasOnlyInput {
		if m.revives(0) {
			m.Input = Revived
		}
		return
	}
	a := m.align()
	if a == nil {
		return
	}
	count := 0 // the history ends with its last reply, or with what is not stored again
	for count < len(a.resent) && (a.resent[count].index() < m.First || m.Quotes && count < len(a.resent)-m.quoted) {
		count++
	}
	mayBeElsewhere := m.Record && m.First == 0
	s := a.findCopies(count, m.Quotes && m.Cut == 0 && !mayBeElsewhere)
	for _, e := range a.resent[count:] {
		// The user may say anything again, and a prefill is the program's own.
		isExempt := e.at >= m.sent.get(m.newest).at && !e.step
		if a.purged[e.hash] && !isExempt {
			s.copies[e.index()] = 0
		}
	}
	m.Purged = slices.Sorted(maps.Keys(s.copies))
	isNew := count < len(a.resent)-m.newest
	if isNew && m.revives(s.reached) {
		m.Input = Revived
	}
}

// revives reports whether the newest input regenerates or retries a purged one. reached is the newest
// place of the request's history, or 0. Otherwise the user has only said the same again, such as "yes".
func (m *matcher) revives(reached uint64) bool {
	if !m.sent.has(m.newest) {
		return false
	}
	isWholeThread := m.Relation == Restarts && !m.Quotes || m.Record && m.sent.count() == 1
	if isWholeThread {
		return m.hasNewestInput(m.rememberedAnywhere())
	}
	if m.repeatsPurgedVisit() {
		return true
	}
	// No question has followed the purged one.
	afterLastQuestion, _ := m.placesAfter(m.stored.firstQuestion(0))
	purgedSince := max(afterLastQuestion, reached+1)
	if m.hasNewestInput(m.remembered(purgedSince, m.log.Last())) {
		// A client that resends its history sends a question alone only if that is its first.
		return !m.isLoneQuestion() || m.hasNewestInput(m.remembered(purgedSince, m.firstAnswer()))
	}
	// It was the next question after the request's history.
	return m.Quotes && reached > 0 && m.hasNewestInput(m.purgedBetween(reached, m.questionAfter(reached)))
}

// isLoneQuestion reports whether the request may come from a client that sends only what its user has just typed.
func (m *matcher) isLoneQuestion() bool {
	isAuto := !m.Record && !m.FullHistory
	return isAuto && !m.Retry && m.sent.count() == m.prefill+1 && m.sent.list[m.newest].asks()
}

// firstAnswer returns the place of the first reply to a question, even a hidden or purged one, or else the last place.
func (m *matcher) firstAnswer() uint64 {
	asked := false
	for place := uint64(1); place <= min(m.log.Last(), MaxCompared); place++ {
		print, _ := m.log.Former(place)
		if m.log.Down(place) == place {
			print = m.log.Shown(place)
		}
		if asked && print.reply {
			return place
		}
		asked = asked || print.asks()
	}
	return m.log.Last()
}

// questionAfter returns the next place with a live question, or the one after the last.
func (m *matcher) questionAfter(place uint64) uint64 {
	next := m.log.Last() + 1
	for j := 0; m.stored.get(j).at > place; j++ {
		if m.stored.list[j].asks() {
			next = m.stored.list[j].at
		}
	}
	return next
}

// pointAtCopy finds the point after the newest sent reply that stands for a purged answer. Such a
// reply counts as stored, so that the purged places stay where the client has their copies.
func (m *matcher) pointAtCopy() (at point, found bool) {
	a := m.align()
	if a == nil {
		return point{}, false
	}
	count := len(a.resent) - m.quoted
	shared := 0
	for _, e := range a.resent[:count] {
		if a.known[e.hash] {
			shared++
		}
	}
	// Without pairs, only a client of Auto is presumed to continue, unless its copies are forgotten.
	isAuto := !m.Record && !m.FullHistory
	endsForgotten := m.remembered(m.placesAfter(0))[0]
	presumed := shared == 0 && isAuto || shared <= 1 && endsForgotten || a.mayJoinPurgedEnd()
	copies := a.findCopies(count, presumed).copies

	at.i = m.quoted
	for m.sent.has(at.i) && copies[m.sent.list[at.i].index()] == 0 {
		at.i = m.sent.firstReply(at.i + 1)
	}
	if !m.sent.has(at.i) {
		return point{}, false
	}
	reply := m.sent.list[at.i]
	for m.stored.get(at.j).at > copies[reply.index()] {
		at.j++
	}
	mayBeGreeting := !m.sent.has(at.i+1) && at.j > 0
	isGuess := presumed && at.i > m.quoted && !a.purged[reply.hash]
	return at, !mayBeGreeting && !isGuess
}

// mayJoinPurgedEnd reports whether the newest stored answer has a purged reply, and the client is known
// to join texts. The leader has never seen its form of that answer.
func (a *alignment) mayJoinPurgedEnd() bool {
	reply := a.sent.get(a.quoted)
	joins := slices.ContainsFunc(a.resent, func(e entry) bool { return e.joined })
	if !joins || a.known[reply.hash] || a.purged[reply.hash] || len(a.slots) == 0 {
		return false
	}
	newest := partsOf(a.slots, true)[0]
	return newest.end-newest.from > 1 && purgedKinds(a.slots[newest.from:])[kind{reply: true}]
}

// retriedWithoutCopy finds the point for a request whose earlier attempt was stored without the copy
// of its newest reply, as after a summary. The two messages around that copy are then neighbors.
func (m *matcher) retriedWithoutCopy() (at point, found bool) {
	if !m.rememberedAnywhere()[m.sent.get(m.quoted).hash] {
		return point{}, false
	}
	for _, j := range m.stored.with(m.sent.get(m.quoted + 1).hash) {
		at = point{m.quoted - 1, j - 1}
		if m.equal(at) && m.countPurged(j) == 0 {
			return at, true
		}
	}
	return point{}, false
}

// remembered returns the hashes of the purged messages in a range of places, and of their versions.
// It has 0 for those that the leader has forgotten.
func (m *matcher) remembered(from, to uint64) map[uint64]bool {
	if m.log.CountPurged(from, to) == 0 {
		return nil
	}
	hashes := map[uint64]bool{}
	for place := from; place <= to; place++ {
		if m.log.CountPurged(place, place) > 0 {
			former, _ := m.log.Former(place)
			hashes[former.hash] = true
			if version := m.log.Resent(place); version.hash != 0 {
				hashes[version.hash] = true
			}
		}
	}
	return hashes
}

// rememberedAnywhere is remembered for the whole history. A client may move a message, as when it
// returns to an earlier branch.
func (m *matcher) rememberedAnywhere() map[uint64]bool {
	if m.purgedHashes == nil {
		last := m.log.Last()
		m.purgedHashes = m.remembered(last-min(last, MaxCompared)+1, last)
	}
	return m.purgedHashes
}
