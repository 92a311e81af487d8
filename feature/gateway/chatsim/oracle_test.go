package chatsim_test

import (
	"maps"
	"slices"
)

// oracle is what the simulation knows beside the user's tab. It follows from the actions of the user
// and the back end, and from the manual.
type oracle struct {
	thread   string   // the context that has stored the newest turn
	threads  []string // all that have stored a turn
	contexts []string // all that have stored any request, the chat's own first
	stay     int      // the turns in a row that thread has stored

	// intact has the replies that were in the user's conversation ever since the model wrote them. Only
	// their steps and signatures must survive: a tab that brings an exchange back lacks those.
	intact map[mark]bool
	// unsynced has the texts that the user has corrected or deleted in place, and their corrections.
	// Only full stores such changes.
	unsynced counts
	revised  bool // the user has made such a change

	notes    map[mark]mark // of the back end, each with the reply before it
	replaced map[mark]mark // the back end's edits; the value is empty after a deletion
	purged   map[mark]bool

	covered       map[mark][]mark // the messages of each summary
	newestSummary mark            // empty if a change may have withdrawn it
	summarized    map[mark]bool   // the messages that were paid for since the last change
	ignored       bool            // the newest turn did not read newestSummary
	ignoredBefore bool            // nor did the turn before it
	changes       int

	summarizedByClient []exchange // see noteSummarized

	setAside []mark // of the side requests that linked contexts have stored

	endsWithSide bool // the newest request in thread is a side request
	situations   situation
	failures     []failure
}

func newOracle() *oracle {
	return &oracle{
		intact: map[mark]bool{}, unsynced: counts{}, notes: map[mark]mark{}, replaced: map[mark]mark{}, purged: map[mark]bool{},
		covered: map[mark][]mark{}, summarized: map[mark]bool{},
	}
}

// noteChange records that an old message has changed, which may cost a new summary.
func (o *oracle) noteChange() {
	o.changes++
	o.newestSummary = ""
	clear(o.summarized)
}

func (c *chat) noteCorrection(old, corrected mark) {
	c.unsynced[old]++
	c.unsynced[corrected]++
	for m, after := range c.notes {
		if after == old {
			c.notes[m] = corrected
		}
	}
	c.intact[corrected] = c.intact[old]
	if old != c.newestReply() {
		return
	}
	// Another newest reply may also come from a regeneration in another tab, and so replaces all that
	// follows its question.
	c.intact[corrected] = false
	for i := len(c.tab) - 1; c.tab[i].reply != old; i-- {
		c.intact[c.tab[i].reply] = false
	}
}

// newestReply returns the last reply that the next request has.
func (c *chat) newestReply() mark {
	for _, e := range slices.Backward(c.tab) {
		if !e.omitted {
			return e.reply
		}
	}
	return ""
}

// noteDeletion records that the user deletes an exchange of the tab.
func (c *chat) noteDeletion(index int) {
	e := c.tab[index]
	// Without the newest exchange, the next request is an edit, which every mode stores.
	if index == len(c.tab)-1 {
		c.noteReplacement(c.tab[index:])
		return
	}
	c.noteGap(index)
	for _, m := range e.marks() {
		c.unsynced[m]++
	}
	for m, after := range c.notes {
		if after == e.reply && c.intact[after] {
			c.notes[m] = c.tab[index+1].reply
		}
	}
}

// noteReturn records that the user shows an exchange of the tab again, or its reply. The messages from there on
// may be stored anew, as the client has them.
func (c *chat) noteReturn(index int) {
	c.noteChange()
	c.situations |= showedAgain
	for _, m := range c.tab[index].marks() {
		c.unsynced[m]++
	}
	for _, e := range c.tab[index:] {
		c.intact[e.reply] = false
	}
}

func (o *oracle) isChangedByBackEnd(m mark) bool {
	_, changed := o.replaced[m]
	return changed
}

func (o *oracle) isTouchedByBackEnd(e exchange) bool {
	return slices.ContainsFunc(e.marks(), func(m mark) bool { return o.purged[m] || o.isChangedByBackEnd(m) })
}

func (o *oracle) hasPurge() bool { return slices.Contains(slices.Collect(maps.Values(o.purged)), true) }

func marksOfSteps(steps []message) (marks []mark) {
	for _, step := range steps {
		marks = append(marks, marksIn(step.text)...)
		if step.role == "assistant" {
			marks = append(marks, step.call)
		}
	}
	return marks
}

func withoutEmpty(marks ...mark) []mark {
	return slices.DeleteFunc(marks, func(m mark) bool { return m == "" })
}

// details returns what the store has of an exchange beside its question and its reply.
func (e exchange) details() []mark {
	return append(withoutEmpty(e.file, e.signature), marksOfSteps(e.steps)...)
}

func (e exchange) marks() []mark {
	return append(withoutEmpty(e.lasting, e.question, e.reply), e.details()...)
}

// current returns a message as the back end has left it, or "" if that has removed it.
func (o *oracle) current(m mark) mark {
	if o.purged[m] {
		return ""
	}
	if o.isChangedByBackEnd(m) {
		return o.replaced[m]
	}
	return m
}

// dialogue returns the questions and final replies of exchanges, with the back end's changes.
func (o *oracle) dialogue(exchanges []exchange) (marks []mark) {
	for _, e := range exchanges {
		marks = append(marks, o.current(e.question))
		if !e.omitted {
			marks = append(marks, o.current(e.reply))
		}
	}
	return withoutEmpty(marks...)
}

// allowed returns how often each text of the conversation may occur, in the store or for the model.
func (c *chat) allowed(exchanges []exchange) counts {
	allowed := counts{}
	for i, e := range exchanges {
		// With full, an omitted reply is hidden once a request has the question after it.
		isHidden := e.omitted && c.mode == full && i < len(exchanges)-1
		for _, m := range e.marks() {
			if m != e.reply || !isHidden {
				allowed[m]++
			}
		}
		for _, m := range withoutEmpty(c.replaced[e.question], c.replaced[e.reply]) {
			allowed[m]++
		}
	}
	return allowed
}

// survivors returns the steps, signatures, files and notes that the store must still have.
func (c *chat) survivors() (marks []mark) {
	for _, e := range c.tab {
		if !c.intact[e.reply] {
			continue
		}
		for _, m := range slices.Sorted(maps.Keys(c.notes)) {
			if c.notes[m] == e.reply {
				marks = append(marks, m)
			}
		}
		switch {
		case c.isTouchedByBackEnd(e):
		case c.unsynced[e.question] > 0, c.unsynced[e.reply] > 0, e.omitted, e.shortened:
			// A file or a signature belongs to the message that has changed.
			marks = append(marks, marksOfSteps(e.steps)...)
		default:
			marks = append(marks, e.details()...)
		}
	}
	return marks
}

// expectsWindow reports whether the model must read the stored conversation instead of the request.
func (c *chat) expectsWindow() bool {
	isRewritten := c.has(addsClosing|pinsFirst) || c.compaction != nil || slices.ContainsFunc(c.tab, func(e exchange) bool { return e.shortened })
	if c.mode == record || isRewritten {
		return false
	}
	return c.mode == full || !c.hasChangedHistory()
}

// hasChangedHistory reports whether the client's history differs from the turns that it has made.
func (c *chat) hasChangedHistory() bool {
	differs := func(e exchange) bool { return e.omitted || e.cutShort || e.file != "" || !c.intact[e.reply] }
	return c.revised || c.has(addsRetrieved) || slices.ContainsFunc(c.tab, differs)
}

// expand adds to a list of marks the messages that its summaries cover.
func (o *oracle) expand(marks []mark) (all []mark) {
	for _, m := range marks {
		all = append(all, m)
		all = append(all, o.covered[m]...)
	}
	return all
}
