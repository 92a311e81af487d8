package chatsim_test

import "slices"

// situation is a set of events after which a request has more than one meaning.
type situation uint8

const (
	quotedNoReply      situation = 1 << iota // a history has had none of the model's replies
	changedLastReply                         // a history has ended with a reply that the client has changed
	replacedWithPrompt                       // an edit or regeneration has had another prompt than its turn
	replacedOlderTurn                        // an edit or regeneration has gone back beyond the newest exchange
	sideWithoutHistory                       // the conversation's context has stored a title or a sub-agent
	noteAfterSide                            // a note has followed a side request in the conversation's context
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
	for _, e := range sent {
		isChanged := e.shortened || c.unsynced[e.reply] > 0
		if isChanged && e.reply == c.newestReply() {
			c.situations |= changedLastReply
		}
	}
}

// noteReplacement records the situations of a request that replaces these exchanges.
func (c *chat) noteReplacement(replaced []exchange) {
	if len(replaced) > 0 && replaced[0].prompt != c.prompt {
		c.situations |= replacedWithPrompt
	}
	if len(replaced) > 1 || len(replaced) == 1 && c.endsWithSide {
		c.situations |= replacedOlderTurn
	}
}

// noteSide records the situations of a side request.
func (c *chat) noteSide(out outcome) {
	if out.context != c.thread {
		return
	}
	c.endsWithSide = true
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
	for _, known := range causes {
		canBreak := known.checks == nil || slices.Contains(known.checks, broken)
		if canBreak && known.applies(c) {
			return known.name
		}
	}
	return unexplained
}

var causes = []cause{
	{
		name: "changed-copy", checks: []check{readPurged, storedPurged},
		why:     "A purged message is missed if the client changes its text, and its position is unclear too.",
		applies: func(c *chat) bool { return c.has(joinsSteps|addsRetrieved|addsClosing|shortens) || c.hasCutShort() },
	},
	{
		name: "purged-position", checks: []check{unread, lost},
		why:     "A changed message in the position of a purged one is taken for a copy of it.",
		applies: (*chat).hasPurge,
	},
	{
		name: "summary-in-record", checks: []check{summaryWasted},
		why:     "In record, no turn reads the window. Its summaries are for other readers, and do not pause.",
		applies: func(c *chat) bool { return c.mode == record },
	},
	{
		name:    "no-reply",
		why:     "Ambiguous: a request without any of the model's replies may also be new messages, or a new beginning.",
		applies: func(c *chat) bool { return c.met(quotedNoReply) },
	},
	{
		name:    "other-prompt",
		why:     "Ambiguous: an edit or regeneration with another system prompt may be a guardrail, so it goes to a linked context.",
		applies: func(c *chat) bool { return c.met(replacedWithPrompt) },
	},
	{
		name:    "older-turn",
		why:     "Ambiguous: in record, an edit of an older question may be a request for a summary, so it goes to a linked context.",
		applies: func(c *chat) bool { return c.mode == record && c.met(replacedOlderTurn) && c.hasLinkedTurn() },
	},
	{
		name:    "side-as-turn",
		why:     "Ambiguous: outside record, a title or a sub-agent with the context's id is a new question, or with full a new first one.",
		applies: func(c *chat) bool { return c.mode != record && c.met(sideWithoutHistory) },
	},
	{
		name: "note-after-side", checks: []check{detailLost, forgotten},
		why:     "A turn that replaces a side request also replaces the note that the back end has added after it.",
		applies: func(c *chat) bool { return c.met(noteAfterSide) },
	},
	{
		name: "other-last-reply", checks: []check{detailLost, forgotten},
		why:     "Ambiguous: a history whose last reply is changed may come from a regeneration elsewhere, so it replaces that answer.",
		applies: func(c *chat) bool { return c.met(changedLastReply) },
	},
	{
		name: "request-is-read", checks: []check{readDeleted},
		why:     "The model reads a changed history as it is sent, also a text that the back end has deleted or edited.",
		applies: func(c *chat) bool { return !c.expectsWindow() },
	},
	{
		name: "unstored-change", checks: []check{readRejected},
		why:     "Only full stores a change to an old message. In auto, the old text returns once the requests no longer reach back to it.",
		applies: func(c *chat) bool { return c.mode == auto && c.revised && c.has(sendsLastTurns|compacts) },
	},
}

func (c *chat) hasLinkedTurn() bool {
	return slices.ContainsFunc(c.threads, func(id string) bool { return id != c.id })
}

func (c *chat) hasCutShort() bool {
	return slices.ContainsFunc(c.tab, func(e exchange) bool { return e.cutShort })
}
