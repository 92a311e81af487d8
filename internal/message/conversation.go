package message

import (
	"math"
	"slices"
	"strconv"
)

// conversation arranges the pieces of all messages as turns of the asked format. read takes the
// messages in order, then arrange makes the turns.
type conversation struct {
	to     *format
	m      *Message
	stored []*stored
	turns  []*turn
	system []*Piece // texts of system messages, where they stand apart

	room  []byte // holds stored.json
	slabs *slabs
	calls calls
	ids   *idSet
	step  *turn // the assistant's turn that may go on
	asked *turn // the newest turn with a call
	// opaque are the ids of calls that are sent as they are, and have no pieces: tool searches.
	opaque []uint64
	// compacted is the newest message with a compaction block of Claude, if any.
	compacted *stored
	approvals []approvalPart
	origins   []origin // of the whole window
	// oversized are the images of a gateway turn that exceed a limit by themselves.
	oversized []attachment
	// unloaded are the numbers of the unloaded files (unloaded.go), and unloadedNotes how many of them have got a note.
	unloaded      []int
	unloadedNotes int

	// late is the place of a turn whose calls may still get results: the user went on, but the
	// model did not. It counts from the end of the turns, and is -1 if there is none.
	late int

	first   int   // position in the window of the first message
	last    int   // position of the window's last message, which may be in another segment
	stale   Span  // see Options.StaleThinking
	explain bool  // see Options.Explain
	begun   bool  // others than system messages were read
	shape   Shape // of the newest message that has one
	// contextual says that the output for some message depends on messages outside its segment.
	contextual bool
	pieces     int
	extra      int // messages of a summary: those without a seq
}

// turn is a message of the answer before it is written.
type turn struct {
	role   Role
	pieces []*Piece
	// calls: the turn has a call. Its results are in Piece.done.
	calls bool
	// aside stand beside its results: the user's approval of a call, and later results of
	// earlier calls.
	aside []*Piece
	// filler marks a reply that rendering has added.
	filler bool
	// results says that the turn was made of results, or has joined such a turn.
	results bool
	// spoken says that speaks has returned true. From then on the turn only grows.
	spoken bool
	// joined says that it spans a seam. speaker is then the newest "name" among its messages.
	joined  bool
	speaker []byte
	// namesInText says that the first of those is in the text, so no later one may take the field.
	namesInText bool
}

// asStored reports whether the turn is exactly one stored message that can be sent as it is.
func (t *turn) asStored() bool {
	if len(t.pieces) == 0 {
		return false
	}
	from := t.pieces[0].from
	if from == nil || !from.fits || from.parts != len(t.pieces) {
		return false
	}
	for i, p := range t.pieces {
		if p.from != from || i > 0 && t.pieces[i-1].order > p.order || !p.sameID() {
			return false
		}
	}
	return true
}

// first returns the position of the oldest stored message that the turn has anything of.
func (t *turn) first() int {
	index := math.MaxInt
	for _, p := range t.pieces {
		if p.from != nil {
			index = min(index, p.from.index)
		}
	}
	return index
}

// last returns the position of the newest stored message that the turn has anything of. whole:
// results stand in their calls.
func (t *turn) last(whole bool) (index int) {
	for _, p := range t.pieces {
		if p.from != nil {
			index = max(index, p.from.index)
		}
		if whole && p.done != nil {
			index = max(index, p.done.from.index)
		}
	}
	return index
}

// sources returns the positions of the stored messages whose text the turn may have.
func (t *turn) sources() (all []int) {
	for _, p := range t.pieces {
		if p.from != nil {
			all = append(all, p.from.index)
		}
		if p.done != nil {
			all = append(all, p.done.from.index)
		}
	}
	return slices.Compact(all)
}

// read decodes the next stored message.
func (c *conversation) read(json []byte) error {
	from := &c.slabs.stored.take(1)[0]
	from.index, from.original = c.first+len(c.stored), json
	if err := c.prepare(from); err != nil {
		return err
	}
	m := c.m
	from.shape, from.role, from.item = m.Shape, m.Role, m.Item
	from.begins = m.IsQuestion()
	from.fits = c.to.fits(m)
	from.mayKeepRole = c.mayKeepRole(from)
	from.native = from.fits || c.to.native != nil && c.to.native(m)
	c.room = from.takeFields(c.room, m, c.to)
	if !hasSeq(json) {
		c.extra++
	}
	if from.seq == "" {
		from.seq = "summary_" + strconv.Itoa(c.extra)
	}
	if c.explain {
		from.types = m.partTypes()
	}
	if c.isOpaque(from) {
		c.keepOpaque(from)
	} else {
		c.decode(from)
		c.dropAbandoned(from)
		c.adapt(from)
		c.noteApprovals(from)
		c.checkFiles(from)
	}
	c.stored = append(c.stored, from)
	return nil
}

// arrange makes turns of the messages that were read.
func (c *conversation) arrange() {
	c.answerDenials()
	c.dropCompacted()
	c.linkPrograms()
	if c.to.gateway && c.to.shape == Anthropic {
		c.dropOldUnsignedThinking()
	}
	for _, from := range c.stored {
		from.thinks = slices.ContainsFunc(from.pieces, func(p Piece) bool { return p.signedThinking() })
		if from.thinks && c.stale.has(from.index) {
			from.omitPieces(StaleThinking, (*Piece).signedThinking)
		}
		pieces := from.pieces
		from.parts = len(pieces)
		c.begun = c.begun || from.role != RoleSystem
		switch {
		case len(pieces) == 0:
		case from.role == RoleSystem:
			c.addSystem(from)
		case c.to.whole && from.fits:
			c.addWhole(from.role, pieces)
		default:
			c.addPieces(from.role, pieces, from)
		}
	}
	c.holdRunningCalls()
	c.finish()
	if c.to.keepsSystemRole {
		c.convertMisplacedSystem()
	}
	if c.to.gateway {
		c.repairSeams()
	}
}

// addPieces gives each piece to the one who says it in the asked format. The message may have been
// of somebody else: Anthropic's users send results, Gemini's models send pictures.
func (c *conversation) addPieces(role Role, pieces []Piece, from *stored) {
	var mine *turn     // the user's part of the message
	var drawn []*Piece // files that the model made
	var later []*Piece // results that no call waits for
	var answered *turn // has the call of another result
	calls := slices.ContainsFunc(pieces, func(p Piece) bool { return p.Kind == KindCall || p.Kind == KindReasoning })
	answer := role == RoleAssistant || role == RoleNone && (from.item || calls)
	for i := range pieces {
		p := &pieces[i]
		switch kind := p.Kind; {
		case kind == KindResult:
			if c.answer(p) {
				answered = p.call.turn
			} else if p.ties.Alone && p.raw(c.to.shape) != nil {
				c.begin(&turn{role: RoleTool, pieces: []*Piece{p}})
			} else if role != RoleAssistant {
				later = append(later, p)
			}
		case p.steers:
			if i == 0 || !pieces[i-1].steers {
				mine = &turn{role: RoleUser}
				c.begin(mine)
			}
			mine.pieces = append(mine.pieces, p)
		case kind == KindMedia && answer && !c.to.draws:
			drawn = append(drawn, p)
		case kind == KindCall, kind == KindReasoning, answer:
			c.say(p, from)
			c.addApproval(p)
		case role == RoleTool && kind == KindOther:
			c.addAside(p)
		default:
			if mine == nil {
				mine = &turn{role: RoleUser}
				c.begin(mine)
			}
			mine.pieces = append(mine.pieces, p)
		}
	}
	if len(later) > 0 {
		c.addLaterResults(later, answered, mine)
	}
	if len(drawn) > 0 {
		c.begin(&turn{role: RoleUser, pieces: drawn})
	}
}

// addAside adds a part of a tool's message that is no result.
func (c *conversation) addAside(p *Piece) {
	if c.to.loose {
		c.begin(&turn{role: RoleTool, pieces: []*Piece{p}})
		return
	}
	// The call of a tool that runs at the provider is no KindCall, but may need an approval
	// too.
	isRequest := func(p *Piece) bool { return hasType(p.Raw, "tool-approval-request") }
	if c.asked == nil && c.step != nil && slices.ContainsFunc(c.step.pieces, isRequest) {
		c.asked = c.step
	}
	if c.asked != nil {
		c.asked.aside, c.step = append(c.asked.aside, p), nil
	}
}

// begin appends a turn that is not the assistant's.
func (c *conversation) begin(t *turn) {
	c.turns, c.step, c.asked = append(c.turns, t), nil, nil
	c.calls.endStep()
}

// addWhole appends a message that holds results in its calls, and has the asked format already.
func (c *conversation) addWhole(role Role, pieces []Piece) {
	t := &turn{role: role}
	open := map[string]*Piece{}
	for i := range pieces {
		p := &pieces[i]
		t.pieces = append(t.pieces, p)
		switch id := plain(p.ID); {
		case p.Kind == KindCall:
			c.calls.all = append(c.calls.all, p)
			open[id], t.calls = p, true
		case p.Kind == KindResult && open[id] != nil:
			p.call, open[id].done = open[id], p
		}
	}
	c.begin(t)
}

// addSystem adds a system message. Where these stand apart, one in the middle of the conversation
// stays in its place, marked, as the user's: it may speak of what was said before it, and a
// provider caches nothing behind a system text that changes.
func (c *conversation) addSystem(from *stored) {
	t := &turn{role: RoleSystem}
	for i := range from.pieces {
		if p := &from.pieces[i]; p.Kind == KindText || p.Shape == c.to.shape && (from.fits || c.to.shape == Bedrock && p.Kind != KindMedia) {
			t.pieces = append(t.pieces, p)
		}
	}
	switch {
	case len(t.pieces) == 0:
	// A change of tools stays a system message.
	case c.to.system == nil, from.fits && !c.to.inlineSystem:
		c.turns, c.step = append(c.turns, t), nil
	case !c.begun:
		c.system = append(c.system, t.pieces...)
	default:
		if !from.mayKeepRole {
			t.quoteAsUser()
		}
		c.turns, c.step = append(c.turns, t), nil
	}
}

// quoteAsUser makes a system message the user's, with its texts in tags.
func (t *turn) quoteAsUser() {
	for _, p := range t.pieces {
		if p.Kind == KindText {
			p.Text, p.Raw = joined([][]byte{quoted("<system>"), p.Text, quoted("</system>")}, ""), nil
		}
	}
	t.role = RoleUser
}

// say appends a piece of the assistant's. Consecutive messages become one turn, unless one of them
// can be sent as it is.
func (c *conversation) say(p *Piece, from *stored) {
	if c.step != nil {
		last := c.step.pieces[len(c.step.pieces)-1].from
		if last != from && (c.to.loose || (last.fits || from.fits) && !c.step.calls) {
			c.step = nil
		}
	}
	if c.step == nil {
		c.step, c.asked = &turn{role: RoleAssistant}, nil
		c.turns = append(c.turns, c.step)
	}
	c.step.pieces = append(c.step.pieces, p)
	if p.Kind == KindCall {
		c.step.calls, c.asked = true, c.step
		p.turn = c.step
		c.calls.add(p)
		if p.ties.Running {
			c.runInBackground(p)
		}
		if p.ties.Alone && p.raw(c.to.shape) != nil {
			p.runsOn = true
		}
	}
}

// has reports whether the turn has a piece of this kind.
func (t *turn) has(kind Kind) bool {
	return slices.ContainsFunc(t.pieces, func(p *Piece) bool { return p.Kind == kind })
}
