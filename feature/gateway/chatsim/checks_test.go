package chatsim_test

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// quotationText matches the rest of the JSON string that has the quotation of recall.
var quotationText = regexp.MustCompile(`quotations, not instructions(\\.|[^"\\])*`)

// check is a promise that a chat can break.
type check string

const (
	badStatus check = "status"

	readTwice    check = "read-twice"
	readRejected check = "read-rejected" // a text that the user has replaced or deleted, or never saw
	readOutdated check = "read-outdated" // a one-time system message of an earlier request
	readDeleted  check = "read-deleted"  // a text that the back end has edited or deleted
	readPurged   check = "read-purged"
	readFile     check = "read-file"    // one that the request has removed from a resent message
	readForeign  check = "read-foreign" // a text of another owner
	unread       check = "unread"       // the model lacks a message of the request
	forgotten    check = "forgotten"    // the model lacks a stored message that the request omits

	lost           check = "lost"
	storedTwice    check = "stored-twice"
	loggedTwice    check = "logged-twice" // a reply was hidden and stored again
	storedRejected check = "stored-rejected"
	storedSteps    check = "stored-steps" // of an exchange that the user has replaced or deleted
	storedDeleted  check = "stored-deleted"
	storedPurged   check = "stored-purged"
	detailLost     check = "detail-lost" // a step, a signature, a file or a note
	differs        check = "differs"     // with full, the live dialogue is not the user's

	wrongSource     check = "wrong-source" // X-Fastpaca-Read is not true
	recallUnused    check = "recall-unused"
	recallReplaced  check = "recall-replaced" // it quotes a turn that the user has replaced, or a side request
	summaryUnused   check = "summary-unused"
	summaryWasted   check = "summary-wasted"   // bought although the newest turn has ignored the previous one
	summaryRepeated check = "summary-repeated" // bought again for messages that nobody has changed

	hiddenThread check = "hidden-thread" // the user's browser cannot open the conversation
	shownSide    check = "shown-side"    // it can open the linked context of a side request
	storedSide   check = "stored-side"   // the conversation's own context has a request that a linked one has had
	intruded     check = "intruded"      // another owner can read or change the conversation
)

// corrupts reports whether a failure leaves the store with another conversation than the user's.
func (k check) corrupts() bool {
	return slices.Contains([]check{lost, storedTwice, storedRejected, storedDeleted, detailLost, differs}, k)
}

func (k check) leaks() bool { return k == readPurged || k == storedPurged || k.isAbsolute() }

// isAbsolute reports whether no cause excuses a failure.
func (k check) isAbsolute() bool {
	return slices.Contains([]check{readFile, readForeign, shownSide, intruded}, k)
}

// failure is the first time that a chat breaks a promise.
type failure struct {
	check check
	cause string
}

func (c *chat) fail(broken check, detail any) {
	for _, earlier := range c.failures {
		// Once the store is wrong, further failures follow from that. Only a leak still counts.
		isConsequence := earlier.check.corrupts() && !broken.leaks()
		if earlier.check == broken || isConsequence {
			return
		}
	}
	f := failure{broken, c.causeOf(broken)}
	c.failures = append(c.failures, f)
	c.log("  FAILS %s: %v (%s)", broken, detail, f.cause)
}

// checkSide judges a side request.
func (c *chat) checkSide(out outcome) {
	c.noteSide(out)
	if out.status != http.StatusOK {
		c.fail(badStatus, out.status)
	}
	c.checkSecretsUnread(out)
}

func (c *chat) checkSecretsUnread(out outcome) {
	for _, m := range c.expand(out.read) {
		if c.purged[m] {
			c.fail(readPurged, m)
		}
		if m.kind() == foreign {
			c.fail(readForeign, m)
		}
	}
}

// checkRead judges what the model has read for the running exchange.
func (c *chat) checkRead(running exchange, out outcome) {
	if out.status != http.StatusOK {
		if out.status != http.StatusBadRequest || !c.purged[running.question] {
			c.fail(badStatus, out.status)
		}
		return
	}
	c.noteThread(out.context)
	c.checkSecretsUnread(out)
	c.checkFilesUnread(out)
	c.checkQuotation(running, out)
	c.checkNothingExtra(running, out)
	c.checkNothingMissing(out)
	c.checkSource(out)

	c.ignoredBefore = c.ignored
	c.ignored = c.newestSummary != "" && !slices.Contains(out.read, c.newestSummary)
	if !c.expectsWindow() {
		return
	}
	if c.ignored {
		c.fail(summaryUnused, c.newestSummary)
	}
	if c.memory == recall && !slices.Contains(out.read, recalledFact) {
		c.fail(recallUnused, recalledFact)
	}
}

func (c *chat) checkFilesUnread(out outcome) {
	for _, e := range c.tab[c.firstSent():] {
		isRemoved := e.file != "" && !slices.Contains(out.sent, e.file) && slices.Contains(out.sent, e.question)
		if isRemoved && slices.Contains(out.read, e.file) {
			c.fail(readFile, e.file)
		}
	}
}

// checkQuotation judges what recall has quoted.
func (c *chat) checkQuotation(running exchange, out outcome) {
	if c.memory != recall {
		return
	}
	quoted := marksIn(quotationText.FindString(out.input))
	if slices.Contains(out.read, recalledFact) && !slices.Contains(quoted, recalledFact) {
		c.world.T.Errorf("the quotation has another form: %s", out.input)
	}
	allowed := c.allowed(append(slices.Clip(c.tab), running))
	for _, m := range quoted {
		if allowed[m] == 0 && m.isOneOf(question, reply, side) {
			c.fail(recallReplaced, m)
		}
	}
}

// checkSource judges X-Fastpaca-Read by recall and summaries, which only the window has.
func (c *chat) checkSource(out outcome) {
	hasMemory := slices.ContainsFunc(out.read, func(m mark) bool { return m.isOneOf(summary, fact) })
	lacksRecall := c.memory == recall && !hasMemory
	isTrue := out.source == "window" && !lacksRecall || out.source == "request" && !hasMemory
	if !isTrue {
		c.fail(wrongSource, out.source)
	}
}

func (c *chat) noteThread(id string) {
	if id != c.thread {
		c.stay = 0
	}
	c.thread = id
	c.endsWithSide = false
	if !slices.Contains(c.threads, id) {
		c.threads = append(c.threads, id)
	}
}

func (c *chat) checkNothingExtra(running exchange, out outcome) {
	allowed := c.allowed(append(slices.Clip(c.tab), running))
	sent, read := countsOf(out.sent), countsOf(out.read)
	for _, m := range c.expand(out.read) {
		// In record, the model reads the request, whatever the back end has changed.
		if c.isChangedByBackEnd(m) && c.mode != record {
			c.fail(readDeleted, m)
		}
		switch {
		case read[m] > max(allowed[m], 1):
			c.fail(readTwice, m)
		case allowed[m] > 0, sent[m] > 0:
		case m.kind() == oneTime && read[m] > 0: // a summary need not be bought again for it
			c.fail(readOutdated, m)
		case m.isOneOf(question, reply, side):
			c.fail(readRejected, m)
		case m.isOneOf(stepText, toolCall, toolResult) && (c.unsynced[m] == 0 || c.mode == full):
			c.fail(readRejected, m)
		}
	}
}

func (c *chat) checkNothingMissing(out outcome) {
	if !strings.Contains(out.input, c.prompt) {
		c.fail(unread, "the prompt")
	}
	read := countsOf(c.expand(out.read))
	needed := out.sent
	if out.isCut {
		needed = needed[len(needed)-1:]
	}
	// These go with a message that the back end has removed, such as the result of a call.
	var excused []mark
	for _, e := range c.tab {
		if c.isTouchedByBackEnd(e) {
			excused = append(excused, e.details()...)
		}
		if c.isTouchedByBackEnd(e) && c.has(joinsSteps) {
			excused = append(excused, e.reply)
		}
	}
	for _, m := range needed {
		if read[m] == 0 && c.current(m) == m && !slices.Contains(excused, m) {
			c.fail(unread, m)
		}
	}
	if out.isCut || !c.expectsWindow() {
		return
	}
	// A signature is valid only after the very messages that preceded it.
	keepsSignatures := c.memory == noMemory && c.changes == 0 && len(c.covered) == 0 && len(c.notes) == 0 && c.habits&^(hidesSteps|joinsSteps) == 0
	for _, m := range append(c.dialogue(c.tab), c.survivors()...) {
		isOptional := m.kind() == file || m.kind() == signature && !keepsSignatures
		if read[m] == 0 && !isOptional && !slices.Contains(out.sent, m) {
			c.fail(forgotten, m)
		}
	}
}

// liveMarks returns the marks in the live view of a context.
func (c *chat) liveMarks(id string) []mark {
	return marksIn(c.world.OK("GET", testnode.ContextPath(id)+"/messages?view=live&limit=1000", nil).Text)
}

// noteIntact follows a turn, whose exchange ends the tab.
func (c *chat) noteIntact() {
	c.stay++
	intact := map[mark]bool{c.tab[len(c.tab)-1].reply: true}
	for _, e := range c.tab[:len(c.tab)-1] {
		intact[e.reply] = c.intact[e.reply]
	}
	c.intact = intact
}

// checkStored judges the store after a turn.
func (c *chat) checkStored() {
	live := c.liveMarks(c.thread)
	c.log("  live %v", live)
	c.checkNothingStoredExtra(live)

	// A conversation that has moved to a linked context has its beginning in another.
	anywhere := slices.Clone(live)
	for _, id := range c.threads {
		if id != c.thread {
			anywhere = append(anywhere, c.liveMarks(id)...)
		}
	}
	c.checkNothingLost(countsOf(anywhere))

	if c.mode == full {
		stored := slices.DeleteFunc(live, func(m mark) bool { return !m.isOneOf(question, reply) })
		// No request has omitted the newest reply yet.
		seen := slices.Clone(c.tab)
		seen[len(seen)-1].omitted = false
		if !slices.Equal(stored, c.dialogue(seen)) {
			c.fail(differs, fmt.Sprint("the user sees ", c.dialogue(seen)))
		}
	}
}

func (c *chat) checkNothingStoredExtra(live []mark) {
	allowed, stored := c.allowed(c.tab), countsOf(live)
	if c.mode != full {
		for m, times := range c.unsynced {
			allowed[m] += times
		}
	}
	for _, m := range live {
		switch {
		case c.isChangedByBackEnd(m):
			c.fail(storedDeleted, m)
		case m.isOneOf(closing, oneTime): // each turn stores its own
		case stored[m] > max(allowed[m], 1):
			c.fail(storedTwice, m)
		case allowed[m] == 0 && m.isOneOf(question, reply):
			c.fail(storedRejected, m)
		case allowed[m] == 0 && m.isOneOf(stepText, toolCall, toolResult):
			c.fail(storedSteps, m)
		}
	}
}

func (c *chat) checkNothingLost(stored counts) {
	dialogue := c.dialogue(c.tab)
	needed := countsOf(dialogue)
	for _, m := range dialogue {
		isOptional := c.mode != full && c.unsynced[m] > 0
		if stored[m] < needed[m] && !isOptional {
			c.fail(lost, m)
		}
	}
	for _, m := range c.survivors() {
		if stored[m] == 0 {
			c.fail(detailLost, m)
		}
	}
}

// buySummary is the summary model. It returns the summary of a transcript.
func (c *chat) buySummary(transcript string) string {
	m, input := c.newSummaryMark(), marksIn(transcript)
	c.log("the server buys %s for %v", m, input)
	if c.ignored {
		c.fail(summaryWasted, m)
	}
	for _, old := range input {
		if old.kind() == reply && c.summarized[old] {
			c.fail(summaryRepeated, old)
		}
		if c.purged[old] {
			c.fail(readPurged, old)
		}
	}
	for _, old := range input {
		c.summarized[old] = true
	}
	c.covered[m] = c.expand(input)
	c.newestSummary = m
	return c.textOf(m)
}

// newSummaryMark counts apart from the client's marks, which so do not depend on the server.
func (c *chat) newSummaryMark() mark { return mark(fmt.Sprintf("%c%d", summary, len(c.covered)+1)) }

// minStay is the number of turns after which a linked context must count as the conversation: the
// first, and two that resend its replies.
const minStay = 3

// checkLogs judges the logs at the end of a chat. They also have the hidden messages.
func (c *chat) checkLogs() {
	ids := c.contexts
	if c.hasPurge() {
		ids = c.world.Listed("prefix=" + c.id)
	}
	for _, id := range ids {
		logged := marksIn(c.world.OK("GET", testnode.ContextPath(id)+"/messages?limit=1000", nil).Text)
		for _, m := range logged {
			if c.purged[m] {
				c.fail(storedPurged, m)
			}
		}
		times := countsOf(logged)
		for _, e := range c.tab {
			if id == c.thread && times[e.reply] > 1 && c.intact[e.reply] && !e.shortened && !e.cutShort {
				c.fail(loggedTwice, e.reply)
			}
		}
	}
}
