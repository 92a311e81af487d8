package turn

import "maps"

// The first stage of Match finds the sent messages that are not what they seem, so that the later
// stages can compare single messages:
//
//	stored                  sent                  is
//	q1 Wait call result a1  q1 "Wait a1" q2       the answer, as a chat UI joins its texts
//	q1 U s a1               q1 a1 q2 U s          new input from q2 on: U s closes each request

// recognize sets prefill, newest, quoted, newVisit and Quotes, and adopts the joined replies.
func (m *matcher) recognize() {
	for m.sent.get(m.prefill).reply {
		m.prefill++
	}
	m.newest = m.prefill
	m.quoted = m.sent.firstReply(m.prefill)
	// A system message may be the only input after an answer, as in a request for a draft.
	endsWithPrompt := m.prefill > 0 && m.request[len(m.request)-1].IsPrompt()
	if endsWithPrompt {
		m.adoptAnswers(0)
	} else {
		m.adoptAnswers(m.quoted + m.countSame())
	}
	if endsWithPrompt && m.isLive(m.sent.list[0]) {
		m.quoted = 0
	}
	m.passClosingBlock()
	m.newVisit = m.sent.has(m.quoted) && m.beginsVisit()
	m.Quotes = m.sent.has(m.quoted) && !m.newVisit
}

// adoptAnswers gives each sent reply that has the joined texts of a stored answer the hash of the final
// reply of that answer. It begins with entry first.
func (m *matcher) adoptAnswers(first int) {
	var finals map[words]entry // the usual request needs none
	for i := first; m.sent.has(i); i++ {
		e := &m.sent.list[i]
		isText := e.reply && !e.step && !e.mixed
		if !isText || m.isLive(*e) || m.rememberedAnywhere()[e.hash] {
			continue
		}
		if finals == nil {
			// The client also has the joined texts of a reply that the back end has deleted or replaced.
			finals = m.asWritten().finalReplies()
			maps.Copy(finals, m.finalReplies())
		}
		final, found := finals[e.said()]
		if found {
			// A purge of the final reply then stores this form too.
			m.Versions = append(m.Versions, Version{final.at, e.Print})
			e.hash, e.arguments, e.joined = final.hash, final.arguments, true
		}
	}
}

// asWritten returns a matcher that compares the request with the log, instead of the live view.
func (m *matcher) asWritten() *matcher {
	if m.written == nil {
		m.written = &matcher{log: m.log, stored: loggedEntries(m.log)}
	}
	m.written.sent, m.written.quoted = m.sent, m.quoted
	return m.written
}

// countSame counts the sent entries from the quoted reply backwards that equal the newest stored ones.
func (m *matcher) countSame() (same int) {
	for m.equal(point{m.quoted + same, same}) {
		same++
	}
	return same
}

// answerEnd is the last message of a stored answer, with the texts that lead to it.
type answerEnd struct {
	final          entry
	shown, written words // as they are now, and as they were before an edit through the API
}

// finalReplies returns the last message of each stored answer, by the texts that end with it. They may
// begin at any step, and are also listed as they were before an edit through the API.
func (m *matcher) finalReplies() map[words]entry {
	finals := map[words]entry{}
	var ends []answerEnd // one or two that the current entry leads to; none if a tool result ends its answer
	for j := 0; m.stored.has(j); j++ {
		e := m.stored.list[j]
		if !e.reply {
			if e.asks() {
				ends = ends[:0]
			}
			continue
		}
		// A final reply has a call if the provider has run that itself.
		isLast := j == 0 || m.stored.list[j-1].asks()
		precedesReply := len(ends) > 0 && !e.step && m.isGenerated(j)
		precedesNote := precedesReply && !ends[0].final.recorded
		switch {
		case isLast || precedesNote || !e.step && m.mayPrecedePurgedInput(j):
			ends = append(ends[:0], answerEnd{final: e})
		case precedesReply:
			// A client joins the later reply if that continues this one, but not if it is a draft.
			ends = append(ends[:1], answerEnd{final: e})
		}
		if len(ends) == 0 {
			continue
		}
		former, _ := m.log.Former(e.at)
		if former.IsBlank() {
			former = e.Print
		}
		for i := range ends {
			end := &ends[i]
			end.shown = e.said().before(end.shown)
			end.written = former.said().before(end.written)
			// A single text with other white space is the client's edit.
			isSingleText := end.final.at == e.at && !e.step
			if !isSingleText && end.shown.letters > 0 && end.written.letters > 0 {
				finals[end.shown], finals[end.written] = end.final, end.final
			}
		}
	}
	return finals
}

// mayPrecedePurgedInput reports whether a question may have been purged right after stored entry j.
func (m *matcher) mayPrecedePurgedInput(j int) bool {
	return mayHaveInput(m.remembered(m.placesAfter(j)))
}

// passClosingBlock moves quoted past the replies that the client puts after each question, as in
// "Understood." "Stay in character.". They are no history, so they must not place the request.
func (m *matcher) passClosingBlock() {
	if !m.sent.has(m.quoted) || m.equal(point{m.quoted, 0}) { // the usual request needs no search
		return
	}
	// The stored blocks may be hidden, or have lost their replies.
	count, found := m.asWritten().countClosingBlock()
	if !found {
		return
	}
	m.closing, m.newest = count, count
	if !m.sent.get(count).asks() { // the user has asked the same again
		m.newest--
	}
	m.quoted = m.sent.firstReply(count)
}

// countClosingBlock counts the sent entries of a closing block that has the quoted reply.
func (m *matcher) countClosingBlock() (count int, found bool) {
	live := 0
	for _, j := range m.stored.with(m.sent.list[m.quoted].hash) {
		if !m.closesInput(j) {
			continue
		}
		// The block may have further messages before that reply.
		at := point{m.quoted, j}
		for m.equal(at) && !m.isGenerated(at.j) {
			at = point{at.i + 1, at.j + 1}
		}
		if count == 0 {
			count = at.i
		}
		place := m.stored.list[j].at
		if m.log.Down(place) == place {
			live++
		}
		// A single turn may also have brought a history along, which this request regenerates or edits.
		endsAlike := m.equal(point{m.quoted - 1, j - 1})
		if live > 1 || endsAlike && m.hasOtherQuestion(at) {
			return min(count, at.i), true
		}
	}
	return 0, false
}

// closesInput reports whether stored entry j is the last reply that came with the request of a turn.
func (m *matcher) closesInput(j int) bool {
	if !m.stored.get(j).reply || m.isGenerated(j) || !m.stored.get(j-1).asks() {
		return false
	}
	for j--; m.stored.get(j).asks(); j-- {
		if m.stored.list[j].answered || m.countPurged(j) > 0 {
			return true // its reply is empty, or gone
		}
	}
	// In Responses, only the last item of a reply has the record.
	for ; m.stored.get(j).reply; j-- {
		if m.isGenerated(j) {
			return true
		}
	}
	return false
}

// isGenerated reports whether stored entry j ends the model's reply in a turn. An edit drops its record.
func (m *matcher) isGenerated(j int) bool {
	e := m.stored.get(j)
	former, _ := m.log.Former(e.at)
	return e.recorded || former.recorded
}

// hasOtherQuestion reports whether the lists have different questions at a point.
func (m *matcher) hasOtherQuestion(at point) bool {
	sent := m.sent.get(at.i)
	purged := m.remembered(m.placesAfter(at.j))
	if len(purged) > 0 {
		return sent.asks() && !purged[sent.hash] && !purged[0]
	}
	return sent.asks() && m.stored.get(at.j).asks()
}
