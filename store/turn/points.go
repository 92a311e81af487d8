package turn

import "slices"

// These rules find the point at which a request leaves the stored history. Only a request that quotes a
// reply holds a history: one without may repeat a question on purpose.

const (
	// certain is the number of equal messages in a row that ends the search for the point.
	certain = 8
	// maxWork bounds the comparisons of that search, and the places without a live message that
	// one request looks at. Only long runs of equal messages come near it.
	maxWork = 1 << 20
)

// findPoint tries the rules in order.
func (m *matcher) findPoint() (at point, found bool) {
	if m.isUnrelated() {
		return point{}, false
	}
	if !m.Quotes {
		at, found = m.sharedEmptyReply()
		if found {
			m.Quotes = true
			return m.extend(at), true
		}
		at, found = m.repeatedInput()
		if found {
			return at, true
		}
		at, found = m.repeatedOpening()
		if found {
			return at, true
		}
		at, found = m.repeatedQuestions()
		if found {
			return at, true
		}
		return m.keptQuestions()
	}
	at, found = m.regeneratedOpening()
	if found {
		return at, true
	}
	at, found = m.retriedWithoutCopy()
	if found {
		return m.extend(at), true
	}
	copied, hasCopy := m.pointAtCopy()
	if hasCopy && copied.i == m.quoted {
		return m.extend(copied), true
	}
	at, found = m.pointAtDeletedReply()
	if found {
		return m.extend(at), true
	}
	at, found = m.sharedReply()
	if found {
		return m.extend(at), true
	}
	at, found = m.stoppedQuestion()
	if found {
		return m.extend(at), true
	}
	allNew := point{m.sent.count(), 0}
	if m.quotesOnlyDeclined() {
		return allNew, true
	}
	// All replies may be equal, such as "OK", while the client changes each question.
	at = point{m.quoted, m.stored.firstReply(0)}
	if m.equal(at) {
		return m.extend(at), true
	}
	greets := m.isGreeting(m.endOfOpening())
	at, found = m.sharedOpening()
	if found && !greets {
		return at, true
	}
	if hasCopy {
		return m.extend(copied), true
	}
	at, found = m.sharedQuestions()
	if found && !greets {
		return m.extend(at), true
	}
	return allNew, greets // a visit whose first turn has failed
}

// isUnrelated reports whether a request is of another thread, although its position alone could
// make it a copy of purged messages.
func (m *matcher) isUnrelated() bool {
	endsPurged := m.Record && m.Quotes && m.countPurged(0) > 0
	presumedRelated := !m.Seeks && (!endsPurged || m.remembered(m.placesAfter(0))[0])
	if presumedRelated {
		return false
	}
	remembered := m.rememberedAnywhere()
	for i := 0; m.sent.has(i); i++ {
		hash := m.sent.list[i].hash
		if remembered[hash] || len(m.stored.with(hash)) > 0 {
			return false
		}
	}
	return true
}

func (m *matcher) equal(at point) bool {
	return m.sent.has(at.i) && m.sent.list[at.i].hash == m.stored.get(at.j).hash
}

// run counts the equal messages from a point backwards, up to certain, and the inputs among them.
func (m *matcher) run(at point) (n, inputs int) {
	for n < certain && m.equal(at) {
		n++
		if !m.sent.list[at.i].reply {
			inputs++
		}
		at = m.afterCopies(point{at.i + 1, at.j + 1})
	}
	m.work += n + 1
	return n, inputs
}

// afterCopies moves a point back past as many sent messages as were purged there, if both lists
// can go on from that.
func (m *matcher) afterCopies(at point) point {
	purged := m.countPurged(at.j)
	if purged == 0 {
		return at
	}
	after := point{min(at.i+purged, m.sent.count()), at.j}
	if m.equal(after) || !m.sent.has(after.i) || !m.stored.has(after.j) {
		return after
	}
	return at
}

// sharedReply finds the newest sent reply that is stored after the same message. A reply that the
// request has only once needs no such neighbor: clients add retrieved text or the time to their
// newest question, and hide tool steps.
func (m *matcher) sharedReply() (at point, found bool) {
	// The usual request continues the newest reply, and needs no search.
	at = point{m.quoted, 0}
	n, _ := m.run(at)
	continuesNewest := n == certain || n > 0 && !m.sent.has(m.afterCopies(point{at.i + n, at.j + n}).i)
	if continuesNewest {
		return at, true
	}
	endOfOpening := m.endOfOpening()
	for i := m.quoted; m.sent.has(i) && m.work < maxWork; i = m.sent.firstReply(i + 1) {
		if i == endOfOpening && m.isGreeting(i) {
			return m.sharedVisit(i)
		}
		hash := m.sent.list[i].hash
		best := 0
		for _, j := range m.stored.with(hash) {
			n, _ := m.run(point{i, j})
			if n > best && !m.replacesQuotedReply(point{i, j}) {
				best, at = n, point{i, j}
			}
			if best == certain {
				break
			}
		}
		// An older reply at the start of a request is a greeting, unless the history starts so too.
		greets := !m.sent.has(i+1) && at.j > 0 && m.stored.has(at.j+1)
		uniqueReply := best == 1 && len(m.sent.with(hash)) == 1 && !greets
		// A client puts the same words after each declined question.
		if best > 1 || uniqueReply && !m.isDeclinedCopy(i+1) {
			return at, true
		}
	}
	return point{}, false
}

// replacesQuotedReply reports whether a point would replace the newest stored reply, although the request
// has that before the point. A reply that either list has twice, such as "OK", proves nothing.
func (m *matcher) replacesQuotedReply(at point) bool {
	newest := m.stored.firstReply(0)
	hash := m.stored.get(newest).hash
	copies := m.sent.with(hash)
	isUnique := len(copies) == 1 && len(m.stored.with(hash)) == 1
	return isUnique && newest < at.j && copies[0] > at.i
}

// sharedEmptyReply finds the point for a history whose replies are all empty: after the newest
// question that has one in both lists.
func (m *matcher) sharedEmptyReply() (at point, found bool) {
	for i := m.prefill + 1; m.sent.has(i) && m.work < maxWork; i++ {
		if !m.sent.list[i].answered {
			continue
		}
		for _, j := range m.stored.with(m.sent.list[i].hash) {
			m.work++
			// Mere reasoning is blank too, but the rest of its reply follows it.
			if m.stored.list[j].answered && !m.stored.get(j-1).reply {
				return point{i, j}, true
			}
		}
	}
	return point{}, false
}

// sharedOpening finds the point for a request that has the stored messages up to the first reply,
// and its own version of that reply.
func (m *matcher) sharedOpening() (at point, found bool) {
	at = point{m.sent.count(), m.stored.count()}
	start := at
	for m.equal(point{at.i - 1, at.j - 1}) {
		at = point{at.i - 1, at.j - 1}
	}
	answered := m.sent.get(at.i-1).reply && (at.j == 0 || m.stored.get(at.j-1).reply || m.countPurged(at.j) > 0)
	if at == start || !answered {
		return point{}, false
	}
	return m.extend(at), true
}

// sharedQuestions finds the point for a history whose replies are all dropped or changed: after the question of its
// newest reply, if that and all questions before it are stored as two or more exchanges in a row.
func (m *matcher) sharedQuestions() (at point, found bool) {
	at.i = m.sent.firstQuestion(m.quoted)
	previous := m.sent.firstQuestion(at.i + 1)
	for _, j := range m.stored.with(m.sent.get(at.i).hash) {
		older := m.stored.firstQuestion(j + 1)
		if older > j+1 && m.hasQuestionsFrom(point{previous, older}) {
			return point{at.i, j}, true
		}
	}
	return point{}, false
}

// hasQuestionsFrom reports whether the sent question at a point and all older ones equal the stored ones. Two
// would not do: a user may say "continue" twice, before and after the client's summary.
func (m *matcher) hasQuestionsFrom(at point) bool {
	for m.equal(at) {
		at = point{m.sent.firstQuestion(at.i + 1), m.stored.firstQuestion(at.j + 1)}
		if !m.sent.has(at.i) {
			return true
		}
	}
	return false
}

// repeatedInput finds the point for a request without a history whose first messages are stored.
func (m *matcher) repeatedInput() (at point, found bool) {
	count := m.sent.count()
	if count > MaxInput {
		return point{}, false
	}
	// The application has stored the question itself.
	if n := m.overlap(count, 0); n > 0 {
		return point{count - n, 0}, true
	}
	// The newest exchange is that of a lost response, or of a reply that the client has aborted.
	replies := 0
	for m.stored.get(replies).reply {
		replies++
	}
	n := m.overlap(count, replies)
	question := m.stored.firstQuestion(0)
	if n == 0 && m.overlap(count, question) < count { // the aborted reply has followed tool steps
		replies, n = question, m.overlap(count, question)
	}
	hasInput := slices.ContainsFunc(m.sent.list[:count-n], func(e entry) bool { return !e.reply })
	wholeQuestion := !m.stored.has(replies+n) || m.stored.list[replies+n].reply
	retriesQuestion := m.Retry && !hasInput
	addsToQuestion := hasInput && wholeQuestion && !m.Record
	resends := retriesQuestion || addsToQuestion
	if n > 0 && resends {
		return m.extend(point{count - n, replies}), true
	}
	return point{}, false
}

// repeatedOpening finds the point for a whole thread that regenerates the only exchange. In a
// linked context, a purge of the new reply would be unknown to this one, where the thread goes on.
func (m *matcher) repeatedOpening() (at point, found bool) {
	if !m.Record || m.sent.count() == 0 {
		return point{}, false
	}
	count := m.stored.count()
	at = point{0, count - m.sent.count()}
	found = m.stored.get(at.j-1).reply && m.overlap(m.sent.count(), at.j) == m.sent.count()
	// A linked context has no other place for the new reply.
	return at, found && (m.Linked || m.countQuestions(count) == 1)
}

// repeatedQuestions finds the point for a regeneration by a client that has dropped all replies so far,
// as after a stop of the first one. Its request has the newest questions, of more than one exchange.
func (m *matcher) repeatedQuestions() (at point, found bool) {
	at = point{0, m.stored.firstQuestion(0)}
	j := at.j
	for i := 0; m.sent.has(i); i++ {
		question := m.stored.firstQuestion(j)
		if !m.equal(point{i, question}) {
			return point{}, false
		}
		found = found || question > j
		j = question + 1
	}
	return at, found
}

// keptQuestions finds the point for a history that an agent has compacted to its earlier questions
// and a summary, without any reply.
func (m *matcher) keptQuestions() (at point, found bool) {
	needed := 2 // one may be asked again
	if m.Record && m.Tools {
		needed = 1
	}
	if m.sent.count() <= needed || m.sent.list[0].step {
		return point{}, false
	}
	m.adoptVersions()
	for i := max(1, m.closing); m.sent.has(i) && needed > 0; i++ {
		places := m.stored.with(m.sent.list[i].hash)
		if len(places) == 0 || !m.stored.get(places[0]-1).reply || !m.sent.list[i].asks() {
			continue
		}
		if !found {
			// The questions after it may be copies of purged ones.
			purged := m.log.CountPurged(m.stored.list[places[0]].at, m.log.Last())
			at, found = point{max(i-purged, 1), 0}, true
			if at.i < i {
				needed-- // such a copy counts as a kept question
			}
		}
		needed--
	}
	m.compacted = needed <= 0
	return at, m.compacted
}

// overlap returns how many of the first of the count sent messages are stored right before the
// newest skip messages.
func (m *matcher) overlap(count, skip int) int {
	for n := count; n > 0; n-- {
		k := 0
		for k < n && m.equal(point{count - n + k, skip + k}) {
			k++
		}
		if k == n {
			return n
		}
	}
	return 0
}

// stoppedQuestion finds the point for a request whose only shared exchange is the newest one, which was
// stopped. The client may lack the last words of that reply, so its question decides.
func (m *matcher) stoppedQuestion() (at point, found bool) {
	reply := m.stored.firstReply(0)
	at = point{m.sent.firstQuestion(m.quoted), m.stored.firstQuestion(reply)}
	return at, m.stored.get(reply).stopped && m.equal(at)
}
