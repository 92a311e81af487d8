package turn

import "slices"

// A voice agent or a widget opens each visit with the same greeting, and resends only that visit. So
// in the mode Auto, the replies that open the stored chat prove no shared history:
//
//	stored                  sent         new    cut
//	G q1 a1                 G q          q      q1 a1   an edit, or a visit that costs one exchange
//	G q1 a1 q2 a2           G q          G q            a new visit
//	G q1 a1 q2 a2 G q a     G q a q3     q3             its next turn
//
// Each visit stores its greeting, so its later requests are the end of the stored history.

// isGreeting reports whether the sent entries from i on open the stored chat, and that has more than
// one exchange after them. Some of them may vary, as "Good evening" does after a fixed notice.
func (m *matcher) isGreeting(i int) bool {
	hasVisits := !m.Record && !m.FullHistory
	if !hasVisits || !m.sent.get(i).reply || m.sent.has(m.sent.firstQuestion(i)) {
		return false
	}
	opening := m.storedOpening()
	sent := m.sent.list[i:m.sent.count()]
	shared := slices.IndexFunc(sent, func(e entry) bool { return opening[e.hash] > 0 })
	isHistory := func(e entry) bool { return opening[e.hash] == 0 && m.mayBeAnswer(e) }
	if shared < 0 || slices.ContainsFunc(sent, isHistory) {
		return false
	}
	place := opening[sent[shared].hash]
	later := 0
	for m.stored.get(later).at > place {
		later++
	}
	return m.countQuestions(later)+m.countPurgedQuestions(later) > 1
}

// countPurgedQuestions counts the purges between two replies among the newest n stored entries.
func (m *matcher) countPurgedQuestions(n int) (questions int) {
	for j := 1; j < n; j++ {
		endsAnswer := m.stored.list[j].reply && !m.stored.list[j].step
		if endsAnswer && m.stored.list[j-1].reply && m.countPurged(j) > 0 {
			questions++
		}
	}
	return questions
}

// mayBeAnswer reports whether a sent entry may be the model's reply to a stored or purged input. A
// client that resends only its last messages may keep the greeting before them.
func (m *matcher) mayBeAnswer(e entry) bool {
	followsInput := func(j int) bool { return !m.stored.get(j + 1).reply }
	return m.countPurged(0) > 0 || slices.ContainsFunc(m.stored.with(e.hash), followsInput)
}

// storedOpening returns the places of the live messages before the first question, by hash.
func (m *matcher) storedOpening() map[uint64]uint64 {
	if m.opening != nil {
		return m.opening
	}
	m.opening = map[uint64]uint64{}
	for place := uint64(1); place <= min(m.log.Last(), MaxCompared); place++ {
		if m.log.Down(place) != place {
			continue
		}
		shown := m.log.Shown(place)
		if shown.asks() {
			break
		}
		m.opening[shown.hash] = place
	}
	return m.opening
}

// beginsVisit reports whether a request has only a greeting before its question.
func (m *matcher) beginsVisit() bool {
	continuesNewest := m.equal(point{m.quoted, 0})
	return !continuesNewest && m.sent.get(m.quoted-1).asks() && m.isGreeting(m.quoted) && !m.mayRepeatForgotten()
}

// mayRepeatForgotten reports whether the only question of the newest visit was purged, and the leader
// does not remember it (forgotten.go). The request may then regenerate its reply, so it is Suspect. An
// older question does not count, or it would cost every later visit its memory.
func (m *matcher) mayRepeatForgotten() bool {
	copies := m.stored.with(m.sent.list[m.quoted].hash)
	isNewest := len(copies) > 0 && copies[0] < m.stored.firstQuestion(0)
	return isNewest && m.remembered(m.placesAfter(copies[0]))[0]
}

// repeatsPurgedVisit reports whether the question of what seems a new visit was purged after the same
// greeting. The user then regenerates its reply.
func (m *matcher) repeatsPurgedVisit() bool {
	precedesCopy := func(j int) bool { return m.remembered(m.placesAfter(j))[m.sent.list[m.newest].hash] }
	return m.newVisit && slices.ContainsFunc(m.stored.with(m.sent.list[m.quoted].hash), precedesCopy)
}

// sharedVisit finds the point for a request that shares no reply but its greeting, which ends with
// sent entry i. It belongs to the newest visit if it has the first question of that, as when the
// user has interrupted the first reply. Otherwise all of it is new.
func (m *matcher) sharedVisit(i int) (at point, found bool) {
	copies := m.stored.with(m.sent.list[i].hash)
	if len(copies) == 0 { // that part of the greeting is new, or older than MaxCompared
		return point{}, false
	}
	at = point{i, copies[0]}
	purged := m.remembered(m.placesAfter(at.j))
	mayBePurged := purged[0] || purged[m.sent.get(i-1).hash]
	return at, at.j == 0 || m.equal(point{i - 1, at.j - 1}) || mayBePurged
}

// endOfOpening returns the index of the last sent entry before the request's first question.
func (m *matcher) endOfOpening() int {
	i := m.sent.count()
	for i > 0 && !m.sent.list[i-1].asks() {
		i--
	}
	return i
}
