package chatsim_test

import (
	"slices"
	"strings"
)

// situation is a set of events after which a request has more than one meaning.
type situation uint32

const (
	quotedNoReply       situation = 1 << iota // a history has had no reply of the model, or none after its summary
	changedLastExchange                       // a history has ended with an exchange that the client has changed
	replacedWithPrompt                        // an edit or regeneration has had another prompt than its turn
	replacedOlderTurn                         // an edit or regeneration has gone back beyond the newest exchange
	sideWithoutHistory                        // the conversation's context has stored a title or a sub-agent
	endedCutShort                             // a history has ended with a stopped reply that lacks words
	resentTwin                                // a history has had a question whose text the store has in another place too
	instructedDraft                           // a side request has ended with a system message
	sideAfterFirst                            // the conversation's context has stored a side request after its first exchange
	noteAfterSide                             // a note has followed a side request in the conversation's context
	sharedNoReply                             // a history has had no reply with the text that the store shows
	summarizedOne                             // the client's summary has stood for a single question
	revisedWithPrompt                         // a changed history has come with a new prompt
	restarted                                 // the node has lost what it had in memory
	grewGap                                   // the user has deleted the exchange after a deleted message
	showedAgain                               // the user has brought a hidden message back
	overlapped                                // a request has waited for a turn that it does not have
	leftOpen                                  // a request has waited for a turn whose reply it has a part of
)

func (o *oracle) met(s situation) bool { return o.situations&s != 0 }

// noteHistory records the situations of the history that the client is about to send.
func (c *chat) noteHistory() {
	if c.has(sendsOnlyNew) || len(c.tab) == 0 {
		return
	}
	sent := c.tab[c.firstSent():]
	if !slices.ContainsFunc(sent, func(e exchange) bool { return !e.omitted }) {
		c.situations |= quotedNoReply
	}
	isRevised := c.revised || c.has(addsRetrieved|shortens) || slices.ContainsFunc(sent, func(e exchange) bool { return e.omitted })
	if isRevised && c.tab[len(c.tab)-1].prompt != c.prompt {
		c.situations |= revisedWithPrompt
	}
	isShared := func(e exchange) bool {
		isChanged := e.omitted || e.shortened || e.cutShort || c.unsynced[e.reply] > 0
		return !isChanged && !c.isChangedByBackEnd(e.reply)
	}
	if !slices.ContainsFunc(sent, isShared) {
		c.situations |= sharedNoReply
	}
	for i, e := range sent {
		if e.cutShort && e.reply == c.newestReply() {
			c.situations |= endedCutShort
		}
		isNewest := i == len(sent)-1
		if isNewest && e.omitted {
			c.situations |= changedLastExchange
		}
		// Without its retrieved text and its reply, the newest exchange looks edited.
		if isNewest && e.omitted && c.has(addsRetrieved) && e.prompt != c.prompt {
			c.situations |= replacedWithPrompt
		}
		// Such a client's question changes once it is no longer the newest, which hides its first text.
		mayHaveTwin := c.has(addsRetrieved) && isNewest && (e.question == yes || e.regenerated)
		if mayHaveTwin || e.question == yes && e.omitted {
			c.situations |= resentTwin
		}
		isChanged := e.shortened || c.unsynced[e.reply] > 0
		if isChanged && e.reply == c.newestReply() {
			c.situations |= changedLastExchange
		}
	}
}

// noteReplacement records the situations of a request that replaces these exchanges.
func (c *chat) noteReplacement(replaced []exchange) {
	if len(replaced) == 0 {
		return
	}
	// The documents before a first question are a part of its prompt.
	hasOtherDocuments := c.has(addsDocuments) && len(replaced) == len(c.tab)
	if replaced[0].prompt != c.prompt || hasOtherDocuments {
		c.situations |= replacedWithPrompt
	}
	if len(replaced) > 1 || c.endsWithSide {
		c.situations |= replacedOlderTurn
	}
}

// noteSummarized records the situations of a summary that the client puts between two resent exchanges.
func (c *chat) noteSummarized(replaced []exchange) {
	c.summarizedByClient = slices.Clone(replaced) // the back end may delete a reply of them later
	if len(c.dialogue(replaced)) == 1 {
		c.situations |= summarizedOne
	}
}

// noteGap records the situations of the deletion of an exchange before the newest.
func (c *chat) noteGap(index int) {
	if c.tab[index].followsGap || c.tab[index-1].omitted {
		c.situations |= grewGap
	}
	c.tab[index+1].followsGap = true
}

// noteSide records the situations of a side request.
func (c *chat) noteSide(out outcome) {
	if out.context != c.thread {
		c.setAside = append(c.setAside, out.sent...)
		return
	}
	c.endsWithSide = true
	if len(c.tab) == 1 {
		c.situations |= sideAfterFirst
	}
	if !slices.ContainsFunc(out.sent, func(m mark) bool { return m.kind() != side }) {
		c.situations |= sideWithoutHistory
	}
}

// cause explains a kind of failure. The table prints it.
type cause struct {
	name, why string
	checks    []check // that it can break; nil stands for all
	// applies reports whether a chat is in the situation that it describes.
	applies func(c *chat) bool
}

const unexplained = "UNEXPLAINED"

// causeOf returns the first cause that explains a failure of the chat at this moment.
func (c *chat) causeOf(broken check) string {
	if broken.isAbsolute() {
		return unexplained
	}
	for _, known := range causes {
		canBreak := known.checks == nil || slices.Contains(known.checks, broken)
		// Without a purge, only an ambiguous request may lose a turn or store one twice.
		if (broken == lost || broken == storedTwice) && !c.hasPurge() {
			canBreak = canBreak && strings.HasPrefix(known.why, "Ambiguous:")
		}
		if canBreak && known.applies(c) {
			return known.name
		}
	}
	return unexplained
}

// causes has the specific ones first. A fault could be fixed. An ambiguous request is also what another
// user action would send, and a limit is a decision.
var causes = []cause{
	{
		name: "changed-copy", checks: []check{readPurged, storedPurged},
		why:     "Limit: a purged message is missed if the client changes its text, and its position is unclear too.",
		applies: func(c *chat) bool { return c.changesTexts() || c.has(addsClosing) },
	},
	{
		name: "purged-position", checks: []check{unread},
		why:     "Limit: a changed message in the position of a purged one is taken for a copy of it.",
		applies: (*chat).hasPurge,
	},
	{
		name: "summary-in-record", checks: []check{summaryWasted},
		why:     "Limit: in record, no turn reads the window. Its summaries are for other readers, and do not pause.",
		applies: func(c *chat) bool { return c.mode == record },
	},
	{
		name: "dropped-files", checks: []check{forgotten, readDeleted, recallUnused, summaryUnused},
		why: "Limit: the model reads a request that lacks a stored file, without recall or a summary.",
		applies: func(c *chat) bool {
			return c.mode == full && slices.ContainsFunc(c.tab, func(e exchange) bool { return e.file != "" })
		},
	},
	{
		name: "title-first", checks: []check{hiddenThread},
		why:     "Limit: in record, a chat without tools that follows its title looks like a sub-agent, so its program must mark it.",
		applies: func(c *chat) bool { return c.mode == record && c.has(asksTitles) && !c.tools },
	},
	{
		name: "open-stop", checks: []check{storedTwice, readTwice},
		why:     "Ambiguous: a request that has waited for a turn, and has another text for its question, may not know that turn.",
		applies: func(c *chat) bool { return c.met(leftOpen) && c.has(addsRetrieved|dropsFiles|addsClosing) },
	},
	{
		name: "shown-again", checks: []check{lost, differs, unread, forgotten, recallUnused, summaryUnused},
		why:     "Ambiguous: a message that the user shows again may also be one that the back end has deleted. Only full stores it, if that loses no other.",
		applies: func(c *chat) bool { return c.met(showedAgain) },
	},
	{
		name: "request-is-read", checks: []check{readDeleted},
		why:     "Limit: the model reads a changed history as it is sent, also a text that the back end has edited, or a changed copy of a deleted one.",
		applies: func(c *chat) bool { return !c.expectsWindow() },
	},
	{
		name: "unstored-change", checks: []check{readRejected, readTwice, recallReplaced},
		why: "Limit: auto stores no change to an old message, so the old text returns once a request merely omits it.",
		applies: func(c *chat) bool {
			return c.mode == auto && c.revised && (c.has(sendsLastTurns|compacts|hidesSteps) || c.omitsSteps())
		},
	},
	{
		name: "note-after-side", checks: []check{detailLost, forgotten},
		why:     "Limit: a turn that replaces a side request also replaces the note that the back end has added after it.",
		applies: func(c *chat) bool { return c.met(noteAfterSide) },
	},
	{
		name:    "new-summary",
		why:     "Ambiguous: a summary and a new question, without a stored reply after them, may also be an edit of the first question that the summary stands for.",
		applies: func(c *chat) bool { return c.compaction != nil && c.met(quotedNoReply) },
	},
	{
		name:    "no-reply",
		why:     "Ambiguous: a history that lacks its newest replies may also be new messages, or an edit of an earlier question.",
		applies: func(c *chat) bool { return c.met(quotedNoReply) },
	},
	{
		name:    "other-prompt",
		why:     "Ambiguous: an edit or regeneration with another system prompt may be a guardrail, so it goes to a linked context.",
		applies: func(c *chat) bool { return c.met(replacedWithPrompt) },
	},
	{
		name: "new-prompt", checks: []check{differs, storedRejected, forgotten, readDeleted, recallUnused, summaryUnused},
		why:     "Ambiguous: with full, a changed history with a new system prompt may be a side request, so the next turn stores the change.",
		applies: func(c *chat) bool { return c.mode == full && c.met(revisedWithPrompt) },
	},
	{
		name: "summary-of-one", checks: []check{lost},
		why: "Ambiguous: with full, a summary in the place of a single question may also be a correction of that question.",
		applies: func(c *chat) bool {
			return c.mode == full && (c.met(summarizedOne) || len(c.dialogue(c.summarizedByClient)) == 1)
		},
	},
	{
		name: "head-and-tail", checks: []check{lost},
		why:     "Ambiguous: the first exchange and a tail without a stored reply may also be an edit of the second question.",
		applies: func(c *chat) bool { return c.has(pinsFirst) && c.met(endedCutShort) },
	},
	{
		name: "head-and-linked-tail", checks: []check{lost},
		why: "Ambiguous: in record, the first exchange and a tail whose reply is in a linked context may also be an edit of the second question.",
		applies: func(c *chat) bool {
			return c.mode == record && c.has(pinsFirst) && c.met(replacedOlderTurn) && c.hasLinkedTurn()
		},
	},
	{
		name: "no-shared-reply", checks: []check{storedTwice, readTwice},
		why:     "Ambiguous: a history of which every reply differs from the stored one may also be new messages.",
		applies: func(c *chat) bool { return c.met(sharedNoReply) },
	},
	{
		name: "same-question", checks: []check{lost},
		why: "Ambiguous: if a client sends only new messages, the same question after a deleted reply may also be a retry.",
		applies: func(c *chat) bool {
			asked := c.tab[max(len(c.tab)-2, 0):]
			return c.has(sendsOnlyNew) && len(asked) == 2 && asked[0].question == asked[1].question && c.current(asked[0].reply) == ""
		},
	},
	{
		name: "repeated-side", checks: []check{storedTwice},
		why:     "Ambiguous: in record, a regeneration of the first reply of a linked context may also be the same side request again.",
		applies: func(c *chat) bool { return c.mode == record && c.met(replacedOlderTurn) && c.hasLinkedTurn() },
	},
	{
		name:    "older-turn",
		why:     "Fault: in record, an edit of an older question goes to a linked context, whose next turns may not replace the old ones.",
		applies: func(c *chat) bool { return c.mode == record && c.met(replacedOlderTurn) && c.hasLinkedTurn() },
	},
	{
		name:    "side-as-turn",
		why:     "Ambiguous: outside record, a title or a sub-agent with the context's id is a new question, or with full a new first one.",
		applies: func(c *chat) bool { return c.mode != record && c.met(sideWithoutHistory) },
	},
	{
		name: "growing-gap", checks: []check{storedRejected, forgotten, readDeleted, recallUnused, summaryUnused},
		why:     "Ambiguous: with full, the deletion of the exchange after a deleted one may also be a sliding tail, so it waits for two turns.",
		applies: func(c *chat) bool { return c.mode == full && c.met(grewGap) },
	},
	{
		name: "hidden-twin", checks: []check{lost, unread, forgotten},
		why:     "Fault: with full, a question may be taken for an equal one that is hidden, or that has no reply.",
		applies: func(c *chat) bool { return c.mode == full && c.met(resentTwin) },
	},
	{
		name: "draft", checks: []check{readRejected, readDeleted, forgotten, recallUnused, summaryUnused, detailLost, storedTwice},
		why:     "Fault: the reply to a one-time system message stays if the next request also differs in another way.",
		applies: func(c *chat) bool { return c.met(instructedDraft) },
	},
	{
		name: "prompt-stays", checks: []check{readOutdated, readTwice},
		why: "Limit: a late system message stays or repeats if it opens a request, or if a purge and a restart hide its writer.",
		applies: func(c *chat) bool {
			return c.has(addsDocuments) || c.has(addsReminder|addsLasting) && (c.has(sendsLastTurns) || c.hasPurge())
		},
	},
	{
		name: "unknown-writer", checks: []check{readOutdated, readTwice},
		why:     "Limit: a late system message stays if a restart has left its writer unknown.",
		applies: func(c *chat) bool { return c.has(addsReminder) && c.met(restarted) },
	},
	{
		name: "other-documents", checks: []check{forgotten, recallUnused, summaryUnused, differs, readDeleted},
		why:     "Fault: a regeneration with another system message before its question reads the request.",
		applies: func(c *chat) bool { return c.has(addsDocuments) && c.changes > 0 },
	},
	{
		name:    "short-stop",
		why:     "Fault: a stopped reply of which the client lacks the last words may replace its stored steps, or hide a change beside it.",
		applies: func(c *chat) bool { return c.met(endedCutShort) },
	},
	{
		name: "other-last-reply", checks: []check{detailLost, forgotten},
		why:     "Ambiguous: a history whose last exchange is changed may come from an edit in another tab, so it replaces that exchange.",
		applies: func(c *chat) bool { return c.met(changedLastExchange) },
	},
	{
		name: "closing-block",
		why:  "Fault: a closing block stays or misplaces the request if a message next to it is gone, or precedes the request.",
		applies: func(c *chat) bool {
			return c.has(addsClosing) && (c.hasPurge() || len(c.replaced) > 0 || c.has(sendsLastTurns))
		},
	},
	{
		name:    "changed-twice",
		why:     "Fault: the back end's edit or deletion is missed if the client resends another text than was stored.",
		applies: func(c *chat) bool { return len(c.replaced) > 0 && (c.changesTexts() || c.has(dropsFiles)) },
	},
	{
		name: "beside-purge", checks: []check{forgotten, recallUnused, storedRejected, storedSteps, storedTwice, detailLost},
		why:     "Limit: a change next to a purged message is not stored, and the model reads the request.",
		applies: func(c *chat) bool { return c.hasPurge() && (c.changesTexts() || c.has(dropsFiles) || c.revised) },
	},
	{
		name: "beside-churn", checks: []check{storedRejected},
		why:     "Limit: with full, a user's change counts as a part of a compaction while old messages change in turn after turn.",
		applies: func(c *chat) bool { return c.mode == full && c.revised && (c.has(shortens) || c.changes > 3) },
	},
	{
		name:    "after-side",
		why:     "Fault: if a side request is stored right after the first exchange, the next turn may not find that exchange.",
		applies: func(c *chat) bool { return c.met(sideAfterFirst) },
	},
	{
		name: "churn-in-summary", checks: []check{forgotten, summaryUnused},
		why:     "Limit: with full, retrieved text that a summary covers is not removed in each turn, and the model reads the request.",
		applies: func(c *chat) bool { return c.mode == full && c.has(addsRetrieved) && len(c.covered) > 0 },
	},
	{
		name: "withdrawn-summary", checks: []check{forgotten, readDeleted},
		why:     "Limit: after a change has withdrawn the summary, the model reads the request if the window would lack a part of it.",
		applies: func(c *chat) bool { return c.memory == summaries && c.changes > 0 && c.newestSummary == "" },
	},
	{
		name: "overlap-after-change", checks: []check{forgotten, readDeleted, recallUnused, summaryUnused},
		why:     "Fault: in auto, the model reads the request if that has waited for a turn, and the back end has added a message before that turn.",
		applies: func(c *chat) bool { return c.mode == auto && c.met(overlapped) && len(c.notes)+len(c.replaced) > 0 },
	},
	{
		name: "all-changed", checks: []check{forgotten, readDeleted, storedDeleted, recallUnused},
		why:     "Fault: a request may not be placed if the back end has changed all its replies, and a question too.",
		applies: func(c *chat) bool { return len(c.replaced) > 1 && c.met(sharedNoReply) },
	},
	{
		name: "after-purge", checks: []check{lost, differs, readRejected, storedRejected, storedSteps, readDeleted},
		why:     "Fault: a request may be misplaced if a purge has erased the messages that would place it.",
		applies: (*chat).hasPurge,
	},
	{
		name: "same-opening", checks: []check{forgotten, recallUnused},
		why: "Ambiguous: if all stored questions are equal, they may also be regenerations of the first reply, so a tool loop reads the request.",
		applies: func(c *chat) bool {
			isOther := func(e exchange) bool { return e.question != yes && !c.purged[e.question] }
			return c.has(sendsOnlyNew) && len(c.tab) > 1 && !slices.ContainsFunc(c.tab, isOther)
		},
	},
	{
		name: "summary-was-due", checks: []check{summaryWasted},
		why:     "Limit: a summary that is due already may be bought during the first turn that reads a changed history.",
		applies: func(c *chat) bool { return !c.ignoredBefore && !c.expectsWindow() },
	},
}

// omitsSteps reports whether the client lacks a whole answer with tool steps.
func (c *chat) omitsSteps() bool {
	return slices.ContainsFunc(c.tab, func(e exchange) bool { return e.omitted && len(e.steps) > 0 })
}

func (c *chat) hasLinkedTurn() bool {
	return slices.ContainsFunc(c.threads, func(id string) bool { return id != c.id })
}

// changesTexts reports whether the client resends other texts than the store has.
func (c *chat) changesTexts() bool {
	return c.has(joinsSteps|addsRetrieved|shortens) || slices.ContainsFunc(c.tab, func(e exchange) bool { return e.cutShort })
}
