package message

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// The chat templates of Gemma, Mistral and others want one system message, and then the user and
// the model in turns. A seam is a place where the store has broken that order: it has left out a
// message, added a summary or a quotation, or converted one message into two. Options.Gateway
// repairs the seams. Messages that the client has put next to each other stay as they are: an agent
// that sends a screenshot after each tool result must not get a filler in each step.

// MarkSeam says that the message added last does not follow the one before it in the conversation.
// For the first message, it says that the conversation begins with another.
func (r *Renderer) MarkSeam() { r.origins[len(r.origins)-1].seam = true }

// repairSeams joins the turns of one role around each seam, or adds the turn that is missing there.
func (c *conversation) repairSeams() {
	turns := make([]*turn, 0, len(c.turns))
	begun := c.first > 0
	firstLate, beforeLate := len(c.turns)-c.late, 0
	for i, t := range c.turns {
		if i == firstLate {
			beforeLate = len(turns)
		}
		// A summary may be a system message, and need not come first.
		if begun && c.isPrompt(t) && !hasSeq(t.pieces[0].from.original) {
			t.role, t.pieces[0].from.fits = RoleUser, false
		}
		var last *turn
		if len(turns) > 0 {
			last = turns[len(turns)-1]
		}
		switch {
		case !begun && t.role == RoleAssistant && !t.beginsWithCompaction() && c.hasSeam(last, t):
			turns = append(turns, userSays(opening), t)
		case last == nil:
			turns = append(turns, t)
		default:
			turns = c.appendAcrossSeam(turns, t)
		}
		begun = begun || t.role != RoleSystem
	}
	if c.late > 0 { // it counts turns, of which there may be more or fewer now
		c.late = len(turns) - beforeLate
	}
	c.turns = turns
}

// appendAcrossSeam appends t to turns, which is not empty, and repairs the seam if there is one.
func (c *conversation) appendAcrossSeam(turns []*turn, t *turn) []*turn {
	last := turns[len(turns)-1]
	switch {
	case t.has(KindResult): // results must begin their message
	case last.isOpaque(), t.isOpaque():
	case last.role == RoleTool && t.role == RoleUser:
		if c.hasSeam(last, t) {
			turns = append(turns, fillerBetween(last, t))
		}
	case last.role != t.role, t.role == RoleTool:
	case t.role == RoleAssistant && c.to.loose:
		// A reply is several items here. Two messages cannot become one, because OpenAI ties
		// each to its reasoning by its id.
		if last.newest().Kind == KindText && t.pieces[0].Kind != KindCall && c.hasSeam(last, t) {
			turns = append(turns, userSays(goOn))
		}
	case t.role == RoleSystem && !(c.isPrompt(t) && (last.joined || c.isPrompt(last))): // a change of tools
	case t.role == RoleUser && c.to.shape == Chat && (last.newest().isNamed() || t.pieces[0].isNamed()) && !c.hasSeam(last, t):
		// The speakers of a group follow each other, and a message has only one name.
	case c.hasSeam(last, t), !last.newest().from.native, !t.pieces[0].from.native:
		c.absorb(last, t)
		return turns
	}
	return append(turns, t)
}

// isNamed reports whether p is from a message with the name of its speaker.
func (p *Piece) isNamed() bool { return p.speaker() != nil }

// speaker returns the stored name of the message of p, or nil.
func (p *Piece) speaker() []byte {
	if p.from == nil || p.from.original == nil {
		return nil
	}
	return text(p.from.original, "name")
}

// newest returns the last piece of the turn.
func (t *turn) newest() *Piece { return t.pieces[len(t.pieces)-1] }

// isPrompt reports whether t is a system message that has only text, in a format that has those
// among the others.
func (c *conversation) isPrompt(t *turn) bool {
	isSpecial := func(p *Piece) bool { return p.Kind != KindText }
	return t.role == RoleSystem && c.to.system == nil && !slices.ContainsFunc(t.pieces, isSpecial)
}

// hasSeam reports whether it is the store's doing that t follows last, which is nil if t is first.
func (c *conversation) hasSeam(last, t *turn) bool {
	from := t.pieces[0].from
	// Rendering has made the turn, such as for the files of a result or of a reply.
	if from == nil || from.original == nil || t.role == RoleUser && from.role == RoleAssistant {
		return true
	}
	before := -1
	switch {
	case last == nil:
	case last.role == RoleTool: // results may be in the order of their calls
		before = last.last(false)
	case last.newest().from == nil:
		return true
	default:
		before = last.newest().from.index
	}
	return from.index != before && (from.index != before+1 || c.origins[from.index].seam)
}

// absorb makes t a part of the turn before it.
func (c *conversation) absorb(last, t *turn) {
	if t.role == RoleUser {
		if !last.joined {
			c.keepNote(last)
			last.speaker = last.pieces[0].speaker()
			last.namesInText = last.speaker != nil && last.name() == nil
		}
		c.keepNote(t)
		last.introduce(t)
	}
	last.pieces = append(last.pieces, t.pieces...)
	last.joined = true
}

// keepNote adds the note that a user's turn would become alone, if none of its files can be sent.
func (c *conversation) keepNote(t *turn) {
	isSent := func(p *Piece) bool { return p.Kind != KindMedia || c.to.part(p) != nil }
	if slices.ContainsFunc(t.pieces, isSent) {
		return
	}
	note := t.note()
	note.from = t.newest().from
	t.pieces = append(t.pieces, note)
}

// name returns the field "name" with which a turn of one message is sent, or nil.
func (t *turn) name() []byte {
	from := t.pieces[0].from
	switch {
	case from == nil:
		return nil
	case from.native:
		return text(from.json, "name")
	}
	return text(from.extras, "name")
}

// introduce puts the name of the next speaker of a group chat before that speaker's text. A joined
// message has a field only for the first name.
func (t *turn) introduce(next *turn) {
	name := next.pieces[0].speaker()
	if name == nil {
		return
	}
	isIntroduced := next.name() == nil // keepSpeaker has put the name before the text
	first := slices.IndexFunc(next.pieces, func(p *Piece) bool { return p.Kind == KindText })
	if !isIntroduced && t.speaker != nil && !bytes.Equal(t.speaker, name) && first >= 0 {
		p := next.pieces[first]
		p.setText(joined([][]byte{name, p.Text}, ": "))
	}
	t.speaker = name
}

// systemRole returns the role of a system turn in OpenAI's formats.
func (t *turn) systemRole() string {
	if t.joined && t.role == RoleSystem && isMember(text(t.pieces[0].from.json, "role"), "developer") {
		return "developer"
	}
	return "system"
}

// markedText returns a text part of a joined turn as it was stored, if it has a cache breakpoint.
// It also returns a new one with any further field.
func (t *turn) markedText(p *Piece, shape Shape) []byte {
	if p.Kind == KindText && p.hasOwnFields(shape) {
		return p.Raw
	}
	if t.joined && p.Kind == KindText && member(p.raw(shape), "cache_control", "prompt_cache_breakpoint") != nil {
		return p.Raw
	}
	return nil
}

// reasoningFields hold the reasoning of a reply in Chat Completions, as a string or as a list.
var reasoningFields = [...]string{"reasoning_content", "reasoning", "reasoning_details", "reasoning_items", "thinking_blocks"}

// withAllReasoning gives a reply the reasoning of all the objects whose fields it has got.
func withAllReasoning(reply []byte, objects [][]byte) []byte {
	for _, name := range reasoningFields {
		var texts, elements [][]byte
		for _, object := range objects {
			if words := text(object, name); words != nil {
				texts = append(texts, words)
			}
			elements = append(elements, jsonscan.List(member(object, name))...)
		}
		if len(texts) > 0 {
			reply = with(reply, name, paragraphs(texts))
		} else if len(elements) > 0 {
			reply = with(reply, name, jsonArray(elements))
		}
	}
	return reply
}
