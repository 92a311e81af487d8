package chatsim_test

import (
	"net/http"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

// firstSent returns the index of the oldest exchange that the next request has.
func (c *chat) firstSent() int {
	switch {
	case c.has(sendsOnlyNew):
		return len(c.tab)
	case c.has(sendsLastTurns):
		return max(0, len(c.tab)-c.keptTurns)
	}
	return c.compacted
}

// history returns the messages that the client resends.
func (c *chat) history() []message {
	list := slices.Clone(c.compaction)
	if c.greets && c.compaction == nil {
		list = append(list, message{role: "assistant", text: "Hello."})
	}
	for _, e := range c.tab[c.firstSent():] {
		list = append(list, c.resend(e)...)
	}
	return list
}

// resend returns the messages that the client has kept of an exchange.
func (c *chat) resend(e exchange) (list []message) {
	if e.lasting != "" {
		list = append(list, c.say("system", e.lasting))
	}
	list = append(list, c.say("user", e.question))
	if e.omitted {
		return list
	}
	final := c.say("assistant", e.reply)
	switch {
	case c.has(joinsSteps):
		var texts []string
		for _, step := range e.steps {
			if step.role == "assistant" && step.text != "" {
				texts = append(texts, step.text)
			}
		}
		final.text = strings.Join(append(texts, final.text), "\n\n")
	case !c.has(hidesSteps):
		list = append(list, e.steps...)
	}
	if e.shortened {
		final.text = e.reply.text() + " ..."
	}
	return append(list, final)
}

// input returns the messages that the client sends for a new question.
func (c *chat) input(e exchange) (list []message) {
	if e.lasting != "" {
		list = append(list, c.say("system", e.lasting))
	}
	if c.has(addsDocuments) {
		list = append(list, c.say("system", c.newMark(oneTime)))
	}
	asked := c.say("user", e.question)
	asked.file = e.file
	if c.has(addsRetrieved) {
		asked.text = c.textOf(c.newMark(retrieved)) + "\n\n" + asked.text
	}
	list = append(list, asked)
	if c.has(addsReminder) {
		list = append(list, c.say("system", reminder))
	}
	if c.has(addsClosing) {
		list = append(list, c.say("assistant", "b1"), c.say("user", "b2"))
	}
	return list
}

// newExchange returns an exchange that has only its question.
func (c *chat) newExchange(asked mark) exchange {
	e := exchange{question: asked}
	if c.has(addsLasting) && len(c.tab) > 0 && c.chance(3) {
		e.lasting = c.newMark(lasting)
	}
	if c.has(dropsFiles) && c.chance(3) {
		e.file = c.newMark(file)
	}
	return e
}

// newStep returns a tool call, often with text before it, and its result.
func (c *chat) newStep() (call, result message) {
	call = message{role: "assistant", call: c.newMark(toolCall)}
	if !c.chance(4) {
		call.text = c.textOf(c.newMark(stepText))
	}
	result = c.say("tool", c.newMark(toolResult))
	result.call = call.call
	return call, result
}

// answer runs the requests for a question, and adds the exchange to the tab. It reports whether the
// gateway has accepted them.
func (c *chat) answer(e exchange) bool {
	c.noteHistory()
	e.prompt = c.prompt
	opening := append(c.history(), c.input(e)...)
	send := func(r request) bool {
		r.prompt = c.prompt
		r.tools = c.tools
		r.messages = slices.Concat(opening, e.steps)
		out := c.call(&r)
		c.checkRead(e, out)
		return out.status == http.StatusOK
	}
	steps := 0
	if c.tools {
		steps = testnode.OneOf(c.rng, 0, 0, 1, 1, 2)
	}
	for range steps {
		call, result := c.newStep()
		if !send(request{reply: call}) {
			return false
		}
		e.steps = append(e.steps, call, result)
	}

	var final request
	if c.chance(10) {
		c.log("  the response is lost")
		if !send(request{reply: c.say("assistant", c.newMark(reply))}) {
			return false
		}
		final.attempt = 1
	}
	e.reply = c.newMark(reply)
	final.reply = c.say("assistant", e.reply)
	if c.has(dropsStopped) {
		final.stopped = c.chance(3)
		e.omitted = final.stopped
	} else {
		final.stopped = c.chance(12)
	}
	if final.stopped {
		final.unseen = testnode.OneOf(c.rng, "", " And more")
		e.cutShort = final.unseen != ""
		c.log("  the user stops the reply, and misses %q", final.unseen)
	} else {
		e.signature = c.newMark(signature)
		final.signature = e.signature
	}
	if !send(final) {
		return false
	}
	if final.stopped {
		c.world.awaitStop()
	}
	c.tab = append(slices.Clip(c.tab), e)
	c.checkStored()
	return true
}

// beforeTurn is what the client does on its own between two turns.
func (c *chat) beforeTurn() {
	if c.has(shortens) && len(c.tab) > 2 {
		c.tab = slices.Clone(c.tab)
		c.tab[len(c.tab)-3].shortened = true
	}
	if c.has(compacts) && len(c.tab) > c.compacted+2 && c.chance(2) {
		c.compact()
	}
	if c.has(changesPrompt) && len(c.tab) > 0 && c.chance(4) {
		c.log("the client changes its prompt")
		c.prompt += " Be brief."
	}
	// Only record promises to tell a title that precedes the first turn from the conversation.
	if c.has(asksTitles) && len(c.tab) == 0 && c.mode == record {
		c.askTitle()
	}
}

// compact replaces all exchanges with a summary. It may keep the newest, and then also the first.
func (c *chat) compact() {
	c.compaction = []message{c.say("user", c.newMark(compaction))}
	c.compacted = len(c.tab) - c.rng.IntN(2)
	if c.compacted == len(c.tab) {
		c.compaction = append(c.compaction, c.say("assistant", c.newMark(compaction)))
	} else if c.chance(2) {
		c.compaction = append(c.resend(c.tab[0]), c.compaction...)
		c.noteSummarized(c.tab[min(1, c.compacted):c.compacted])
	}
	c.otherTab = nil
	c.log("the client compacts")
}

// afterTurn sends the client's side requests.
func (c *chat) afterTurn() {
	if c.has(asksTitles) && c.chance(4) {
		c.askTitle()
	}
	if c.has(asksDrafts) && c.chance(3) {
		c.log("the client requests a draft")
		task := c.say(testnode.OneOf(c.rng, "user", "system"), c.newMark(side))
		if task.role == "system" {
			c.situations |= instructedDraft
		}
		c.sendSide(request{prompt: c.prompt, tools: c.tools, messages: append(c.history(), task)})
	}
	// Some clients begin with these only in a long session, so the original context has none.
	waits := c.startsLate && c.has(compacts) && c.compaction == nil
	if c.has(asksBackground) && !waits {
		c.log("the client extracts memories")
		task := c.say("user", c.newMark(side))
		c.sendSide(request{prompt: "You extract memories.", tools: c.tools, messages: append(c.history(), task)})
	}
	startsAtOnce := len(c.tab) == 1 && !c.startsLate
	if c.has(runsSubagents) && (c.chance(5) || startsAtOnce) {
		c.runSubagent()
	}
}

func (c *chat) askTitle() {
	c.log("the client requests a title")
	asked := c.say("user", c.newMark(side))
	title := message{role: "assistant", text: c.newMark(side).text()}
	c.sendSide(request{prompt: "You write titles.", messages: []message{asked}, reply: title})
}

func (c *chat) runSubagent() {
	c.log("the client runs a sub-agent")
	r := request{prompt: "You search the catalog.", tools: true, messages: []message{c.say("user", c.newMark(side))}}
	for range 3 {
		call := message{role: "assistant", call: c.newMark(side)}
		result := c.say("tool", c.newMark(side))
		result.call = call.call
		r.reply = call
		c.sendSide(r)
		r.messages = append(r.messages, call, result)
	}
	r.reply = message{}
	c.sendSide(r)
}

// sendSide sends a request whose reply does not become part of the conversation.
func (c *chat) sendSide(r request) {
	if r.reply.role == "" {
		r.reply = c.say("assistant", c.newMark(side))
	}
	c.checkSide(c.call(&r))
}
