package turn

import "slices"

// A client sends only its new messages, its whole history, or the last part of that, and it may
// have changed the history:
//
//	stored   q1 a1 q2 a2        sent                 new    cut
//	                            q3                   q3
//	                            q1 a1 q2 a2 q3       q3
//	                            q2 a2 q3             q3
//	                            sum a2 q3            q3             compaction
//	                            q1 a1 q2                    a2      regenerate
//	                            q1 a1 q2'            q2'    q2 a2   edit
//
// This file finds the point at which the request leaves the stored history, which decides what is
// stored. review.go compares the messages before that point, which decides what the model reads.
// Only a request that quotes a reply holds a history: one without may repeat a question on purpose.

const (
	// certain is the number of equal messages in a row that ends the search for the point.
	certain = 8
	// maxWork bounds the comparisons of that search, and the places without a live message that
	// one request looks at. Only long runs of equal messages come near it.
	maxWork = 1 << 20
)

// Options describe the request whose messages are matched.
type Options struct {
	// Record says that the request is a whole thread, even if it quotes no reply.
	Record bool
	// FullHistory says that it begins where the conversation begins; see first_question.go.
	FullHistory bool
	// Tools says that the model may call tools, so the request is no title or summary.
	Tools bool
	// Seeks says that nothing but its messages ties the request to this history.
	Seeks bool
	// Linked says that the history is that of a linked context. Shortened and Forgotten are then
	// those of Request.
	Linked, Shortened bool
	Forgotten         int
	// Retry says that an earlier attempt may have been stored, and its response lost.
	Retry bool
	// Overlapped says that the client cannot have known the newest turn. Leaving that out is then
	// no edit.
	Overlapped bool
	// allHistory is set by MatchHistory.
	allHistory bool
}

// Result is the relation of a request to the stored history.
type Result struct {
	// First is the index of the first message that is not stored yet.
	First int
	// Cut is the place from which the request replaces the live view, or 0.
	Cut uint64
	// Quotes says that the request has a reply before its last input.
	Quotes bool
	// NewVisit says that it has only a greeting there, which does not count for Quotes.
	NewVisit bool
	// Restarts says that it replaces the history from the first exchange on.
	Restarts bool
	// Unseen says that it continues the history, but with a reply that is not stored.
	Unseen bool
	// Foreign says that it shares nothing with a history that has replies.
	Foreign bool
	// Tentative says that Cut removes more than the newest exchange, and no reply has followed the
	// new messages yet. A request for a summary of the first turns looks like that.
	Tentative bool
	// Single says that a Foreign history has just one exchange, without tool steps.
	Single bool
	// Revives says that the newest message is a copy of a purged one. Suspect says that it may be,
	// and that the leader does not remember the purged one.
	Revives, Suspect bool

	// Purged are the indexes of the copies of purged messages, in ascending order.
	Purged []int
	// Unknown counts the purged messages of a Foreign history that the leader does not remember.
	Unknown int
	// Differs says that the client has changed, added or removed a message before First.
	Differs bool
	// LacksReply says that it has left out a reply after its first message, perhaps only a tool step's text.
	LacksReply bool
	// OmittedPrompts are the places of the late system messages that it has removed, and UnstoredPrompts
	// the resent ones without a live copy. Neither count for Differs; see prompts.go.
	OmittedPrompts  []uint64
	UnstoredPrompts []Print
	// Omits says that it has left out older messages, tool steps or sealed reasoning.
	Omits bool
	// Retold are the replies that it has sent in the place of tool steps.
	Retold []Retold
	// Versions are for Log.Resent.
	Versions []Version
}

// point is a position in both lists: the sent entries from i on are the stored ones from j on.
type point struct{ i, j int }

type matcher struct {
	Options
	Result
	log          Log
	request      []Print // with the blank messages, which sent lacks
	sent, stored entries
	prefill      int             // counts the replies that end the request, which the model has not written
	newest       int             // the newest sent input, which precedes a prefill or a closing block
	quoted       int             // the newest sent reply that has input after it
	closing      int             // counts the sent entries of a closing block; see passClosingBlock
	work         int             // see maxWork
	compacted    bool            // see keptQuestions
	aligned      *alignment      // see align
	purgedHashes map[uint64]bool // see rememberedAnywhere

	opening  map[uint64]uint64 // see storedOpening
	declined map[uint64]bool   // see isDeclinedCopy
}

// Match compares the messages of a request with the stored history.
func Match(sent []Print, log Log, o Options) Result {
	m := &matcher{Options: o, log: log, request: sent, sent: sentEntries(sent), stored: storedEntries(log)}
	m.stored.list = make([]entry, 0, min(len(sent), MaxCompared)+certain)
	m.recognize()
	m.adoptOldTexts()
	at, found := m.place()
	m.redact()
	if found && (m.Quotes || m.Record || m.compacted || m.allHistory) {
		m.review(at)
	}
	if found && m.First > 0 && m.Cut == 0 {
		m.passEmptyReplies(at)
	}
	return m.Result
}

// place decides which messages are new, and which stored ones they replace. It returns the point at
// which the request leaves the stored history, if there is one.
func (m *matcher) place() (at point, found bool) {
	if m.FullHistory && m.matchFirstQuestion() {
		return point{}, false
	}
	at, found = m.findPoint()
	if !found {
		hasOwnExchange := m.FullHistory && m.quoted < m.endOfOpening()
		if !hasOwnExchange || !m.replaceBranch() {
			m.describeForeign()
		}
		return point{}, false
	}
	m.First = int(m.sent.get(at.i).at)
	m.Unseen = m.Quotes && at.i > m.quoted
	if m.First > 0 && m.supersedes(at) {
		m.Cut = m.stored.get(at.j).at + 1
		// If the edit of a purged question went to a linked context, the next request would
		// seem to have a copy in its position.
		m.Tentative = at.i <= m.quoted && m.countQuestions(at.j) > 1 && !m.editsPurgedInput(at)
	}
	return at, true
}

// MatchRetry is Match for a request whose messages are all new, unless an earlier attempt has
// stored them. It then replaces the reply to that attempt.
func MatchRetry(sent []Print, log Log) Result {
	m := &matcher{log: log, sent: sentEntries(sent), stored: storedEntries(log)}
	count := m.sent.count()
	for replies := 1; 0 < count && count <= MaxInput && m.stored.get(replies-1).reply; replies++ {
		if m.overlap(count, replies) == count {
			return Result{First: int(m.sent.get(0).at), Cut: m.stored.get(replies).at + 1}
		}
	}
	return Result{}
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
	found = m.stored.get(at.j-1).reply && m.overlap(m.sent.count(), at.j) == m.sent.count() && m.countQuestions(count) == 1
	return at, found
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
		case isHistory && next.reply && !next.step && m.answerHasStep(at.j) && !m.returnsToReply(at):
			// A chat UI resends the texts of an answer, perhaps joined, without its tool steps.
			for at.i > m.quoted && m.sent.list[at.i-1].reply {
				at.i--
			}
			at.j = m.endOfAnswer(at.j)
			purged = m.countPurged(at.j)
		case m.Quotes && purged == 0 && next.asks() && m.precedesOlderAnswer(at.j):
			// The client has dropped this answer, as after a stop, or another writer has added
			// it. It stays, and the comparison continues with the next question.
			at.j = m.endOfAnswer(at.j)
			purged = m.countPurged(at.j)
		default:
			m.Suspect = m.mayRepeatInput(at)
			return at
		}
	}
	return at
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
	return !m.stored.list[at.j-1].reply || m.sent.list[at.i-1].reply || m.editsPurgedInput(at)
}

// hasReplyAfter reports whether any of the entries after stored entry j is a reply, or has got an empty one.
func (m *matcher) hasReplyAfter(j int) bool {
	return slices.ContainsFunc(m.stored.list[:j], func(e entry) bool { return e.reply || e.answered })
}

// editsPurgedInput reports whether the request has new input where other input was purged.
func (m *matcher) editsPurgedInput(at point) bool {
	purged := m.remembered(m.placesAfter(at.j))
	if m.Suspect || purged[m.sent.get(m.newest).hash] {
		return false
	}
	for hash := range purged {
		if hash != 0 && !isReplyHash(hash) {
			return true
		}
	}
	return false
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
	m.Foreign = m.stored.has(m.stored.firstReply(0))
	m.Differs = m.stored.has(0)
	m.Unknown = m.countForgotten()
	if m.Foreign && !m.stored.has(certain) {
		hasStep := slices.ContainsFunc(m.stored.list, func(e entry) bool { return e.step })
		m.Single = !hasStep && m.countQuestions(m.stored.count()) == 1
	}
}
