package chatsim_test

import (
	"slices"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// actAsUser does one thing in the UI. Each ends with a question, since only a request tells the gateway.
func (c *chat) actAsUser() {
	if len(c.tab) < 2 && c.mode != full || len(c.tab) == 0 {
		c.ask()
		return
	}
	actions := []func(){c.ask, c.ask, c.ask, c.ask, c.ask, c.ask, c.ask, c.sayYes, c.sayYes}
	if !c.has(sendsOnlyNew) {
		actions = append(actions, c.regenerate, c.regenerate, c.edit, c.switchTabs)
	}
	if !c.has(sendsOnlyNew) && c.revises {
		actions = append(actions, c.correct, c.correct, c.deleteExchange, c.deleteReply)
	}
	if c.has(overlapsTurns) {
		actions = append(actions, c.askInTwoTabs, c.askInTwoTabs, c.askInTwoTabs, c.askInTwoTabs)
	}
	if c.has(leavesOpen) {
		actions = append(actions, c.stopAndAsk, c.stopAndAsk, c.stopAndAsk, c.stopAndAsk)
	}
	if c.has(hidesMessages) {
		actions = append(actions, slices.Repeat([]func(){c.hideOrShow}, len(actions))...)
	}
	testnode.OneOf(c.rng, actions...)()
}

func (c *chat) ask() {
	c.log("the user asks")
	c.answer(c.newExchange(c.newMark(question)))
}

func (c *chat) sayYes() {
	c.log("the user says yes")
	c.answer(exchange{question: yes})
}

// pickReplaced returns the index of an exchange that the user may replace, mostly the newest, or -1.
func (c *chat) pickReplaced() int {
	// Only full promises to edit the first question.
	oldest := 1
	if c.mode == full {
		oldest = 0
	}
	oldest = max(oldest, c.compacted)
	if oldest >= len(c.tab) {
		return -1
	}
	return max(oldest, len(c.tab)-testnode.OneOf(c.rng, 1, 1, 1, 2, 3))
}

func (c *chat) regenerate() {
	index := c.pickReplaced()
	if index < 0 || c.isChangedByBackEnd(c.tab[index].question) {
		c.ask()
		return
	}
	old := c.tab[index]
	c.log("the user regenerates %s", old.reply)
	c.replaceFrom(index, exchange{lasting: old.lasting, question: old.question, file: old.file, regenerated: true})
}

func (c *chat) edit() {
	index := c.pickReplaced()
	if index < 0 {
		c.ask()
		return
	}
	c.log("the user edits %s", c.tab[index].question)
	c.replaceFrom(index, exchange{lasting: c.tab[index].lasting, question: c.newMark(question)})
}

// replaceFrom replaces the exchanges from an index on. After an error, the UI shows them again.
func (c *chat) replaceFrom(index int, e exchange) {
	c.noteReplacement(c.tab[index:])
	before := c.tab
	c.tab = c.tab[:index]
	c.noteChange()
	if !c.answer(e) {
		c.tab = before
	}
}

// switchTabs opens a second tab, or asks in the other one, which has not seen the turns since.
func (c *chat) switchTabs() {
	if c.otherTab == nil || c.has(sendsLastTurns) {
		c.otherTab = c.tab
		c.ask()
		return
	}
	c.log("the user switches tabs")
	shared := 0
	for shared < min(len(c.tab), len(c.otherTab)) && c.tab[shared].reply == c.otherTab[shared].reply {
		shared++
	}
	c.noteReplacement(c.tab[shared:])
	c.tab, c.otherTab = c.otherTab, c.tab
	c.noteChange()
	c.ask()
}

// pickRevised returns the index of an exchange between two messages of the next request, or -1. A
// change before them could not be told from a missing beginning.
func (c *chat) pickRevised() int {
	oldest := c.firstSent() + 1
	if oldest >= len(c.tab) {
		return -1
	}
	index := oldest + c.rng.IntN(len(c.tab)-oldest)
	e := c.tab[index]
	if e.omitted || c.isTouchedByBackEnd(e) {
		return -1
	}
	c.tab = slices.Clone(c.tab)
	c.otherTab = nil
	c.noteChange()
	c.revised = true
	return index
}

// correct changes an old question or reply, and keeps the later messages.
func (c *chat) correct() {
	index := c.pickRevised()
	if index >= 0 {
		e := &c.tab[index]
		changed := testnode.OneOf(c.rng, &e.question, &e.reply)
		corrected := c.newMark(changed.kind())
		c.log("the user corrects %s to %s", *changed, corrected)
		c.noteCorrection(*changed, corrected)
		*changed = corrected
	}
	c.ask()
}

func (c *chat) deleteExchange() {
	index := c.pickRevised()
	if index >= 0 {
		c.log("the user deletes the exchange of %s", c.tab[index].reply)
		c.noteDeletion(index)
		c.tab = slices.Delete(c.tab, index, index+1)
	}
	c.ask()
}

func (c *chat) deleteReply() {
	index := c.pickRevised()
	if index >= 0 {
		c.log("the user deletes %s", c.tab[index].reply)
		c.tab[index].omitted = true
	}
	c.ask()
}

// hiding is a reply or an exchange that the user has hidden.
type hiding struct {
	exchange
	onlyReply bool
	after     mark // the reply before the exchange
}

func (c *chat) hideOrShow() {
	if c.hidden != nil {
		c.show()
	} else {
		c.hide()
	}
	c.ask()
}

func (c *chat) hide() {
	index := c.pickRevised()
	if index < 0 {
		return
	}
	c.hidden = &hiding{exchange: c.tab[index], onlyReply: c.chance(3), after: c.tab[index-1].reply}
	if c.hidden.onlyReply {
		c.log("the user hides %s", c.hidden.reply)
		c.tab[index].omitted = true
		return
	}
	c.log("the user hides the exchange of %s", c.hidden.reply)
	c.noteDeletion(index)
	c.tab = slices.Delete(c.tab, index, index+1)
}

// show undoes hide, unless the tab has changed at that place.
func (c *chat) show() {
	hidden := c.hidden
	c.hidden = nil
	index := 1 + slices.IndexFunc(c.tab, func(e exchange) bool { return e.reply == hidden.after })
	hasExchange := slices.ContainsFunc(c.tab, func(e exchange) bool { return e.reply == hidden.reply })
	if index <= c.firstSent() || index >= len(c.tab) || hasExchange != hidden.onlyReply {
		return
	}
	if hidden.onlyReply && c.tab[index].reply != hidden.reply {
		return
	}
	c.log("the user shows %s again", hidden.reply)
	c.tab = slices.Clone(c.tab)
	if hidden.onlyReply {
		c.tab[index].omitted = false
	} else {
		c.tab = slices.Insert(c.tab, index, hidden.exchange)
	}
	c.otherTab = nil
	c.noteReturn(index)
}
