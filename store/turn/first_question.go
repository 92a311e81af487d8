package turn

import (
	"slices"
	"sort"
)

// In the mode FullHistory, each request begins where the conversation begins. So one that shares no
// reply with the stored history, a greeting aside, replaces that from the first difference on:
//
//	stored           sent        new         cut
//	q1 a1 q2 a2      q1                      a1 q2 a2      regenerate
//	q1 a1 q2 a2      q           q           all           edit
//	G q1 a1 q2 a2    G q         q           all but G     edit after a greeting
//	q1 a1 q2 a2      q a q3      q a q3      all           another branch
//
// The last request continues an edit that has gone to a linked context, or comes from a tab that has
// missed an edit. The system messages that open the context always stay.

// sharedStart is what a request and the stored history have in common from their first messages on.
type sharedStart struct {
	first int    // the index of the first sent message after it
	kept  uint64 // its last place
	next  uint64 // the place of the next live message that is not blank, or 0
	// omits says that it has a greeting or tool steps that the client does not send.
	omits bool
	// copies counts its sent messages that stand for purged ones.
	copies int
}

// matchFirstQuestion fills the result if the request edits or regenerates the first question, or
// continues such an edit. It reports whether it has done so.
func (m *matcher) matchFirstQuestion() bool {
	question := m.endOfOpening() - 1
	if question < 0 {
		return false
	}
	if m.quoted < question {
		return m.isOtherBranch(question) && m.replaceBranch()
	}
	_, quotesEmptyReply := m.sharedEmptyReply()
	if quotesEmptyReply || m.opensWithAnswer(question) {
		return false
	}
	shared := m.findSharedStart()
	if !m.isAnsweredAfter(shared.kept) {
		return false // nothing follows, or only what another writer has added
	}
	m.Quotes = false
	m.replaceAfter(shared)

	newest := m.sent.list[m.prefill]
	if int(newest.at) > shared.first {
		// The stored reply has lost its question, which this one may repeat.
		lacksQuestion := shared.next > 0 && m.log.Shown(shared.next).reply
		if lacksQuestion && m.purgedBetween(shared.kept, shared.next)[0] {
			m.Input = Suspect
		}
	}
	return true
}

// opensWithAnswer reports whether a reply before the first sent question is no greeting, but a stored
// answer. The client has then trimmed its history after all.
func (m *matcher) opensWithAnswer(question int) bool {
	isAnswer := func(e entry) bool { return m.storedOpening()[e.hash] == 0 && m.isLive(e) }
	return slices.ContainsFunc(m.sent.list[question+1:m.sent.count()], isAnswer)
}

// isOtherBranch reports whether a request certainly has no exchange of the stored history. findPoint
// could take its messages for copies of purged ones, by their position.
func (m *matcher) isOtherBranch(question int) bool {
	// A constant preamble may precede the first question.
	for m.sent.get(question - 1).asks() {
		question--
	}
	history := m.sent.list[m.quoted : question+1]
	if m.returnsToQuestion(history) {
		return true
	}
	if m.equal(point{m.quoted, 0}) { // the usual request needs no search
		return false
	}
	if slices.ContainsFunc(history, m.isLive) {
		return false
	}
	if !m.mayQuotePurged(history) {
		return true
	}
	// That purge may be of the request's own branch, whose first exchange an edit has hidden.
	hidden := m.hiddenBetween(0, m.findSharedStart().next)
	return hidden[m.sent.list[question].hash] || hidden[m.sent.list[question-1].hash]
}

// returnsToQuestion reports whether a sent history, newest first, is a branch that an edit of its first
// question has hidden. Both branches may have equal replies, such as "Which dates?".
func (m *matcher) returnsToQuestion(history []entry) bool {
	question, shared := history[len(history)-1], m.findSharedStart()
	if shared.next == 0 || shared.first >= int(question.at) {
		return false
	}
	hidden := m.hiddenBetween(0, shared.next)
	shown := m.log.Shown(shared.next)
	if !hidden[question.hash] || !shown.asks() {
		return false
	}
	// After a deletion through the API, the request goes on with the live messages.
	former, _ := m.log.Former(shared.next)
	hasLiveQuestion := len(m.sent.with(shown.hash))+len(m.sent.with(former.hash)) > 0
	isOnlyLive := func(e entry) bool { return !hidden[e.hash] && m.isLive(e) }
	return !hasLiveQuestion && !slices.ContainsFunc(history, isOnlyLive)
}

// mayQuotePurged reports whether one of the sent replies may have been purged.
func (m *matcher) mayQuotePurged(sent []entry) bool {
	purged := m.rememberedAnywhere()
	return purged[0] || slices.ContainsFunc(sent, func(e entry) bool { return e.reply && purged[e.hash] })
}

// replaceBranch fills the result for a history with another first question. It reports false if there
// is no reply to replace, or if that history is a summary.
func (m *matcher) replaceBranch() bool {
	shared := m.findSharedStart()
	if !m.isAnsweredAfter(shared.kept) || m.isCompaction() {
		return false
	}
	m.describeForeign()
	m.Unseen = true
	m.History = Same // after the cut, the window has the client's history
	m.replaceAfter(shared)
	return true
}

// isCompaction reports whether the client has written the replies of a history itself, as in "Summary: ..."
// "Got it.". Those of another branch were stored here, or with other instructions in a linked context.
func (m *matcher) isCompaction() bool {
	if m.MayBeEditAside == nil || m.MayBeEditAside() {
		return false
	}
	hidden := m.hiddenBetween(0, m.log.Last()+1)
	purged := m.rememberedAnywhere()
	wasStored := func(e entry) bool { return hidden[e.hash] || purged[e.hash] }
	return !purged[0] && !slices.ContainsFunc(m.sent.list[m.quoted:m.sent.count()], wasStored)
}

// replaceAfter makes the rest of the request replace the rest of the live view.
func (m *matcher) replaceAfter(shared sharedStart) {
	m.Relation = Restarts
	m.First = shared.first
	m.Cut = shared.kept + 1
	m.worsen(Omits, shared.omits)
}

// findSharedStart compares both lists from their first messages on. It reads the log itself, since
// m.stored lacks the start of a very long history.
func (m *matcher) findSharedStart() (shared sharedStart) {
	for place := m.liveAfter(0); place > 0 && m.log.Shown(place).IsPrompt(); place = m.liveAfter(place) {
		shared.kept = place
	}
	shared.next = m.entryAfter(shared.kept)
	question := m.endOfOpening() - 1
	for i := m.sent.count() - 1; i >= 0 && shared.next > 0; {
		sent, stored := m.sent.list[i], m.log.Shown(shared.next)
		// A system message may have changed, so it is stored again.
		if slices.ContainsFunc(m.request[shared.first:sent.at], Print.IsPrompt) {
			break
		}
		purged := m.purgedBetween(shared.kept, shared.next)
		// A reply after a purged or deleted question is no greeting.
		isGreeting := i >= question && !stored.asks() && !mayHaveInput(purged) && !mayHaveInput(m.hiddenBetween(shared.kept, shared.next))
		// A greeting or preamble may have been purged. The newest input is for the caller to judge.
		mayBeCopy := purged[sent.hash] || purged[0] && shared.copies < m.countForgotten()
		switch {
		case sent.hash == stored.hash:
			shared.first = int(sent.at)
			shared.kept = shared.next
			i--
		case mayBeCopy && i > m.prefill:
			shared.first = int(sent.at)
			shared.copies++
			i--
		case isGreeting && (stored.step || i == question):
			shared.omits = true
			shared.kept = shared.next
		default:
			return shared
		}
		shared.next = m.entryAfter(shared.kept)
	}
	return shared
}

// isAnsweredAfter reports whether live messages follow a place, and include a reply or have had one.
func (m *matcher) isAnsweredAfter(kept uint64) bool {
	first := m.liveAfter(kept)
	if first == 0 {
		return false
	}
	for place := first; place <= min(m.log.Last(), first+MaxCompared); place++ {
		print, purged := m.log.Former(place)
		if m.log.Down(place) == place {
			print = m.log.Shown(place)
		}
		if purged || print.reply || print.empty {
			return true
		}
	}
	return false
}

func (m *matcher) isLive(e entry) bool { return len(m.stored.with(e.hash)) > 0 }

// liveAfter returns the next live place, or 0.
func (m *matcher) liveAfter(place uint64) uint64 {
	later := int(m.log.Last() - place)
	hidden := sort.Search(later, func(n int) bool { return m.log.Down(place+1+uint64(n)) > place })
	if hidden == later {
		return 0
	}
	return place + 1 + uint64(hidden)
}

// entryAfter is liveAfter for a message that is not blank.
func (m *matcher) entryAfter(place uint64) uint64 {
	place = m.liveAfter(place)
	for place > 0 && m.log.Shown(place).IsBlank() {
		place = m.liveAfter(place)
	}
	return place
}

// purgedBetween is remembered for the places between two others, at most the last MaxCompared.
func (m *matcher) purgedBetween(after, end uint64) map[uint64]bool {
	if end <= after+1 {
		return nil
	}
	return m.remembered(max(after+1, end-min(end, MaxCompared)), end-1)
}

// mayHaveInput reports whether a result of remembered or hiddenBetween may have a message that is no reply.
func mayHaveInput(hashes map[uint64]bool) bool {
	for hash := range hashes {
		if !isReplyHash(hash) {
			return true
		}
	}
	return false
}
