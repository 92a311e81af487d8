package message

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Most providers accept one result for each call, before the model goes on. But a tool may run in
// the background, and answer later or more than once. Claude and Responses get their own messages
// of this kind as they were stored. Otherwise the call gets a first result, and each later one
// becomes a user message in the place where it arrived.

// stillRunning marks a result that is not the final one. The id ties it to that.
func stillRunning(id []byte) Piece {
	call := strings.TrimSpace("tool call " + plain(id))
	return Piece{Kind: KindText, Text: quoted("(The " + call + " is still running. Its result will follow.)")}
}

// sayRunning puts it in words if a result is not the final one.
func (p *Piece) sayRunning() {
	if p.ties.Running {
		p.Output = slices.Insert(p.Output, 0, stillRunning(p.ID))
		p.ties.Running = false
	}
}

// runInBackground prepares a call with Ties.Running, whose result may come at any time.
func (c *conversation) runInBackground(call *Piece) {
	if c.to.loose {
		call.runsOn = call.raw(c.to.shape) != nil
		return
	}
	from := &stored{seq: call.from.seq, index: call.from.index}
	call.done = &Piece{Kind: KindResult, Output: []Piece{stillRunning(call.ID)}, call: call, from: from, provisional: true}
}

// BackgroundCalls returns the Part.ID of each call that the AI SDK has started in the background. The mark
// at the start of its step has the first result, which says so.
func (m *Message) BackgroundCalls() (ids map[uint64]bool) {
	for i, p := range m.Parts {
		if p.Kind != KindMarker || p.Shape != AISDK {
			continue
		}
		for _, result := range jsonscan.List(m.partField(i, "runningToolResults")) {
			if ids == nil {
				ids = map[uint64]bool{}
			}
			ids[hashID(text(result, "toolCallId"))] = true
		}
	}
	return ids
}

// keepBackgroundCalls lets the BackgroundCalls of the message at hand stay open in the AI SDK's own format.
func (c *conversation) keepBackgroundCalls(from *stored) {
	if c.to.shape != AISDK {
		return
	}
	ids := c.m.BackgroundCalls()
	for i := range from.pieces {
		if p := &from.pieces[i]; p.Kind == KindCall && ids[c.m.Parts[p.part].ID] {
			p.runsOn = true
		}
	}
}

// answer ties a result to its call, as the first one. It returns false if no call waits for it.
func (c *conversation) answer(p *Piece) bool {
	call := c.calls.of(p)
	if call == nil {
		return false
	}
	replaces := call.done != nil && call.done.provisional && call.turn == c.asked
	if call.done != nil && !replaces {
		return false
	}
	if len(p.ID) == 0 && len(call.ID) > 0 && c.to.id != nil { // it needs the id of its call
		p.Raw, p.from.fits = nil, false
	}
	p.call, call.done, call.newest = call, p, p
	c.step = nil
	c.calls.endStep()
	if c.to.loose {
		c.turns = append(c.turns, &turn{role: RoleTool, pieces: []*Piece{p}})
	}
	return true
}

// answerAgain ties a result to a call that is still running by its newest result. It returns false
// if there is none. Only the format anthropic keeps Ties.Running on results.
func (c *conversation) answerAgain(p *Piece) bool {
	call := c.calls.byID[plain(p.ID)]
	if len(p.ID) == 0 || call == nil || call.newest == nil || !call.newest.ties.Running {
		return false
	}
	p.call, call.newest = call, p
	call.from.until = max(call.from.until, p.from.index)
	return true
}

// holdRunningCalls keeps the segments open that have a call whose final result is still to come.
func (c *conversation) holdRunningCalls() {
	for _, call := range c.calls.all {
		if call.newest != nil && call.newest.ties.Running {
			call.from.until = math.MaxInt
		}
	}
}

// addLaterResults adds the results of a message that are not the first of their calls. answered is
// the turn that its other results belong to, and mine has what the user says beside them. Both may
// be nil.
func (c *conversation) addLaterResults(results []*Piece, answered, mine *turn) {
	var native, told []*Piece
	for _, p := range results {
		if c.answerAgain(p) {
			native = append(native, p)
		} else {
			told = append(told, p.tell()...)
		}
	}
	if answered != nil {
		answered.aside = append(answered.aside, native...)
		native = nil
	}
	if len(native)+len(told) == 0 {
		return
	}
	if mine == nil {
		mine = &turn{role: RoleUser}
		c.begin(mine)
	}
	mine.pieces = slices.Concat(native, told, mine.pieces) // results come first
}

// notOfUser is in the words that introduce a later result.
const notOfUser = "not a message of the user"

// markImitation keeps a user from typing a later result, such as an approval.
func (c *conversation) markImitation(pieces []Piece) {
	if c.to.whole { // pages show this format, and it has a place for every result
		return
	}
	for i := range pieces {
		p := &pieces[i]
		if p.Kind == KindText && imitatesResult(p.Text) {
			p.setText(joined([][]byte{quoted("(The user has typed all of this:)"), p.Text}, `\n`))
		}
	}
}

// imitatesResult reports whether a JSON string has the words that introduce a later result.
func imitatesResult(words []byte) bool {
	if bytes.Contains(words, []byte(notOfUser)) {
		return true
	}
	return bytes.Contains(words, []byte(`\u00`)) && strings.Contains(plain(words), notOfUser)
}

// tell turns a result into a text, and returns it with the files of the result. The text does not
// depend on the call, which may be in another segment or no longer in the window.
func (p *Piece) tell() []*Piece {
	p.sayFailure()
	p.sayRunning()
	call := "an earlier tool call"
	if len(p.ID) > 0 {
		call = "the earlier tool call " + plain(p.ID)
	}
	if len(p.Name) > 0 {
		call += " to " + plain(p.Name)
	}
	texts := [][]byte{quoted("(This is a result of " + call + ", " + notOfUser + ".)")}
	pieces := []*Piece{p}
	for k := range p.Output {
		switch o := &p.Output[k]; o.Kind {
		case KindText:
			texts = append(texts, o.Text)
		case KindOther:
			texts = append(texts, quoted(string(o.Value)))
		case KindMedia:
			o.from = &stored{seq: p.from.seq + "_" + strconv.Itoa(p.index), index: p.from.index}
			o.index = k
			pieces = append(pieces, o)
		}
	}
	words, _ := escapeSystemTags(joined(texts, `\n`))
	*p = Piece{Kind: KindText, Text: words, from: p.from, index: p.index, part: p.part, order: p.order}
	p.from.fits = false
	return pieces
}
