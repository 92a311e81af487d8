package turn

import (
	"maps"
	"slices"
)

// The second stage of Match decides what is stored. It finds the point at which the request leaves the
// stored history (points.go), and whether the request replaces what follows that.

// place decides which messages are new, and which stored ones they replace. It returns the point at
// which the request leaves the stored history, if there is one.
func (m *matcher) place() (at point, found bool) {
	if m.newVisit {
		m.Relation = Visits
	}
	at, found = m.pointAfterSummary()
	switch {
	case found:
		m.Quotes = true // the summary is a history
		at = m.extend(at)
	case m.FullHistory && m.matchFirstQuestion():
		return point{}, false
	default:
		at, found = m.findPoint()
	}
	if !found {
		hasOwnExchange := m.FullHistory && m.quoted < m.endOfOpening()
		if !hasOwnExchange || !m.replaceBranch() {
			m.describeForeign()
		}
		return point{}, false
	}
	m.First = int(m.sent.get(at.i).at)
	m.Unseen = m.Quotes && at.i > m.quoted
	if m.First == 0 {
		return at, true
	}
	m.Relation = Continues
	if !m.supersedes(at) {
		return at, true
	}
	if m.asksWithOtherPrompt(at) {
		at = point{at.i + 1, at.j + 1}
		m.First = int(m.sent.get(at.i).at)
	}
	m.Relation = Replaces
	m.Cut = m.stored.get(at.j).at + 1
	// If the replacement of a purged message went to a linked context, the next request would
	// seem to have a copy in its position.
	replacesPurged := m.editsPurgedInput(at) || m.regeneratesPurgedReply(at)
	if at.i <= m.quoted && m.countQuestions(at.j) > 1 && !replacesPurged {
		m.Relation = Proposes
	}
	return at, true
}

// passEmptyReplies moves First past the copies of the empty replies that are stored after a point.
func (m *matcher) passEmptyReplies(at point) {
	from, to := m.placesAfter(at.j)
	for place := from; place <= to && m.First < len(m.request)-1 && m.request[m.First].empty; place++ {
		if m.log.Down(place) == place && m.log.Shown(place).empty {
			m.First++
		}
	}
}

// extend moves a point towards the newest messages, as long as both lists tell the same story.
func (m *matcher) extend(at point) point {
	purged := m.countPurged(at.j)
	for at.i > 0 {
		next := m.sent.list[at.i-1]
		isHistory := m.Quotes && at.i > m.quoted
		switch {
		case m.equal(point{at.i - 1, at.j - 1}):
			at = point{at.i - 1, at.j - 1}
			purged = m.countPurged(at.j)
		case isHistory && purged > 0 && !m.isNewStep(at):
			at.i--
			purged--
		case isHistory && at.j == 0 && m.wasDeleted(next, 0):
			at.i--
		case isHistory && m.hasOnlyTexts(at.i-1) && m.answerHasStep(at.j) && !m.returnsToReply(at):
			// A chat UI resends the texts of an answer, perhaps joined, without its tool steps.
			for at.i > m.quoted && m.sent.list[at.i-1].reply {
				at.i--
			}
			at.j = m.endOfAnswer(at.j)
			purged = m.countPurged(at.j)
		case m.Quotes && purged == 0 && next.asks() && m.precedesOlderAnswer(at.j) && !m.precedesOrphan(at.j):
			// The client has dropped this answer, as after a stop, or another writer has added
			// it. It stays, and the comparison continues with the next question.
			at.j = m.endOfAnswer(at.j)
			purged = m.countPurged(at.j)
		default:
			if m.mayRepeatInput(at) {
				m.Input = Suspect
			}
			return at
		}
	}
	return at
}

// hasOnlyTexts reports whether sent entry i is a reply, and no call follows it. In Responses, the text
// before a call is an item of its own.
func (m *matcher) hasOnlyTexts(i int) bool {
	first := i
	for m.sent.get(i).reply {
		if m.sent.list[i].step {
			return false
		}
		i--
	}
	return i < first
}

// endOfAnswer returns the index of the last of the replies and steps that follow stored entry j.
func (m *matcher) endOfAnswer(j int) int {
	answers := func(e entry) bool { return e.reply || e.step }
	for j > 0 && answers(m.stored.list[j-1]) {
		j--
	}
	return j
}

// precedesOlderAnswer reports whether an answer follows stored entry j, and a question follows that.
func (m *matcher) precedesOlderAnswer(j int) bool {
	return m.stored.get(j-1).reply && m.endOfAnswer(j) > 0
}

func (m *matcher) answerHasStep(j int) bool {
	return slices.ContainsFunc(m.stored.list[m.endOfAnswer(j):j], func(e entry) bool { return e.step })
}

// placesAfter returns the range of the places between stored entry j and the next newer one.
func (m *matcher) placesAfter(j int) (from, to uint64) {
	from, to = m.stored.get(j).at+1, m.log.Last()
	if j > 0 {
		to = m.stored.list[j-1].at - 1
	}
	return max(from, to-min(to, MaxCompared)), to
}

// countPurged counts the purged messages between stored entry j and the next newer one.
func (m *matcher) countPurged(j int) int {
	return m.log.CountPurged(m.placesAfter(j))
}

// mayRepeatInput reports whether the request drops the live reply of a question that was purged at a
// point, and that the leader has forgotten. It may well repeat that question.
func (m *matcher) mayRepeatInput(at point) bool {
	return m.Quotes && at.i <= m.quoted && m.stored.get(at.j-1).reply && m.remembered(m.placesAfter(at.j))[0]
}

// supersedes reports whether the request replaces the stored messages after a point.
func (m *matcher) supersedes(at point) bool {
	switch {
	case at.j == 0:
		return false
	case !m.hasReplyAfter(at.j) && !m.hasPurgedReplyAfter(at.j) && !m.endsWithLostReply():
		return false // another writer has added them
	case at.i == 0:
		return true // regenerate
	case m.Overlapped || !m.Quotes:
		return false
	}
	// Another question, or the client's version of a reply. A reply that it leaves out stays.
	return !m.stored.list[at.j-1].reply || m.sent.list[at.i-1].reply || m.editsPurgedInput(at) || m.precedesOrphan(at.j)
}

// hasReplyAfter reports whether any of the entries after stored entry j is a reply, or has got an empty one.
func (m *matcher) hasReplyAfter(j int) bool {
	return slices.ContainsFunc(m.stored.list[:j], func(e entry) bool { return e.reply || e.answered })
}

// editsPurgedInput reports whether the request has new input where other input was purged.
func (m *matcher) editsPurgedInput(at point) bool {
	purged := m.remembered(m.placesAfter(at.j))
	if m.Input == Suspect || purged[m.sent.get(m.newest).hash] {
		return false
	}
	for hash := range purged {
		if hash != 0 && !isReplyHash(hash) {
			return true
		}
	}
	return false
}

// regeneratesPurgedReply reports whether the request ends at a point whose answer has lost a reply to a purge.
func (m *matcher) regeneratesPurgedReply(at point) bool {
	if at.i > 0 {
		return false
	}
	from, _ := m.placesAfter(at.j)
	_, to := m.placesAfter(m.endOfAnswer(at.j))
	return slices.ContainsFunc(slices.Collect(maps.Keys(m.remembered(from, to))), isReplyHash)
}

// countQuestions counts the exchanges that begin among the newest n stored entries.
func (m *matcher) countQuestions(n int) (questions int) {
	for j := range n {
		inputGoesOn := m.stored.get(j-1).asks() || m.closing > 0 && m.closesInput(j-1)
		if m.stored.list[j].asks() && !inputGoesOn {
			questions++
		}
	}
	// The reply to an older question is replaced too.
	if n > 0 && !m.stored.list[n-1].asks() {
		questions++
	}
	return questions
}

// describeForeign fills the result for a request that has no stored message.
func (m *matcher) describeForeign() {
	if !m.Quotes && !m.Record {
		return
	}
	if m.stored.has(m.stored.firstReply(0)) {
		m.Relation = Unrelated
	}
	m.worsen(Differs, m.stored.has(0))
	m.Unknown = m.countForgotten()
}

// isSingleExchange reports whether a history has just one exchange, without tool steps.
func isSingleExchange(log Log) bool {
	m := &matcher{log: log, stored: storedEntries(log)}
	if m.stored.has(certain) {
		return false
	}
	hasStep := slices.ContainsFunc(m.stored.list, func(e entry) bool { return e.step })
	return !hasStep && m.countQuestions(m.stored.count()) == 1
}
