package message

import (
	"slices"
	"strconv"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// opening stands for the user's first words where a window begins with the model's: a greeting, or
// a summary. Some models refuse a conversation that the user did not begin.
const opening = "(The conversation begins.)"

// filler is the model's reply between a tool's result and the user's next message, where a provider
// accepts nothing else there.
const filler = "(I have the result.)"

// goOn stands between a reply and a change of tools, which Claude accepts only after the user, and
// between two replies that cannot be joined.
const goOn = "(Go on.)"

// finish puts results behind their calls, chooses the ids, and joins turns where the format wants
// it.
func (c *conversation) finish() {
	c.nameCalls()
	c.placeToolChanges()
	newest, spoke := c.newestStep(), c.newestAnswer()
	c.late = -1
	var turns []*turn
	if len(c.turns) > 0 && c.turns[0].role == RoleAssistant && c.to.userFirst && c.first == 0 && !c.turns[0].beginsWithCompaction() {
		turns = append(turns, userSays(opening))
	}
	bare := false // the reasoning before the items at hand was left out
	for i, t := range c.turns {
		dropped := i < newest && t.dropOpen()
		if dropped && i >= spoke && c.late < 0 {
			c.late = len(turns)
		}
		gone := dropped && len(t.pieces) == 0
		if gone || t.role != RoleAssistant {
			n := len(turns)
			turns = dropThoughts(turns)
			bare = gone && (bare || len(turns) < n)
		} else if bare && c.to.loose {
			t.forgetItems()
		}
		if !t.speaks() && !t.asStored() && !(c.to.loose && t.hasShape(c.to.shape)) {
			continue
		}
		if c.to.serial && t.calls {
			turns = c.joinSerially(turns, t)
			continue
		}
		turns = c.joinWithResults(turns, t)
	}
	if c.turns = turns; c.late >= 0 {
		c.late = max(len(turns)-c.late, 0)
	}
}

// joinWithResults appends a turn, and the results of its calls.
func (c *conversation) joinWithResults(turns []*turn, t *turn) []*turn {
	turns = c.join(turns, t)
	if t.role == RoleAssistant && !c.to.loose {
		for _, more := range c.results(t) {
			turns = c.join(turns, more)
		}
	}
	return turns
}

// joinSerially is joinWithResults with one call in each turn. Calls that wait come last, together.
func (c *conversation) joinSerially(turns []*turn, t *turn) []*turn {
	next := &turn{role: RoleAssistant, calls: true}
	unfinished := t.waits()
	var waiting []*Piece
	for _, p := range t.callsLast() {
		p.provisional = unfinished // a result may come between the others
		if p.waits() {
			waiting = append(waiting, p)
			continue
		}
		next.pieces = append(next.pieces, p)
		if p.Kind == KindCall {
			turns = c.joinWithResults(turns, next)
			next = &turn{role: RoleAssistant, calls: true}
		}
	}
	next.pieces = append(next.pieces, waiting...)
	if len(next.pieces) == 0 {
		return turns
	}
	return c.join(turns, next)
}

// userSays returns a turn of the user that is made from no message.
func userSays(words string) *turn {
	return &turn{role: RoleUser, pieces: []*Piece{{Kind: KindText, Text: quoted(words)}}}
}

// placeToolChanges moves each change of tools to the next place where Claude accepts one: after a
// message of the user, and before a reply or the end. A cut may have removed its neighbors.
func (c *conversation) placeToolChanges() {
	if c.to.system == nil || !slices.ContainsFunc(c.turns, (*turn).changesTools) {
		return
	}
	var turns, waiting []*turn
	afterUser := false
	place := func() {
		if len(waiting) > 0 && !afterUser && len(turns) == 0 {
			turns = append(turns, userSays(opening))
		} else if len(waiting) > 0 && !afterUser {
			turns = append(turns, userSays(goOn))
		}
		turns, waiting = append(turns, waiting...), nil
	}
	for _, t := range c.turns {
		if t.changesTools() {
			waiting = append(waiting, t)
			continue
		}
		if t.role == RoleAssistant {
			place()
		}
		turns = append(turns, t)
		if t.role != RoleSystem {
			afterUser = t.role == RoleUser || t.calls && !t.waits() // its results follow
		}
	}
	place()
	c.turns = turns
}

func (t *turn) changesTools() bool {
	return t.role == RoleSystem && slices.ContainsFunc(t.pieces, func(p *Piece) bool { return changesTools(p.Raw) })
}

// newestStep returns the place of the first turn whose calls may still run.
func (c *conversation) newestStep() int {
	i := len(c.turns)
	if !c.to.loose {
		return i - 1
	}
	for i > 0 && c.turns[i-1].role == RoleTool {
		i--
	}
	for i > 0 && c.turns[i-1].role == RoleAssistant {
		i--
	}
	return i
}

// newestAnswer returns the place of the first of the turns that the model said last.
func (c *conversation) newestAnswer() int {
	i := len(c.turns)
	for i > 0 && c.turns[i-1].role != RoleAssistant {
		i--
	}
	for i > 0 && c.turns[i-1].role != RoleUser {
		i--
	}
	return i
}

// settled returns how many turns from the beginning stay as they are, whatever is said next.
// The turns are the last ones, unless they are closed: all their calls have results.
// tentative says that all of them may still vanish, so that the turn before them may grow.
func (c *conversation) settled(turns []*turn, closed bool) (n int, tentative bool) {
	n = len(turns)
	if c.late >= 0 && !closed {
		n = max(n-c.late, 0)
	}
	for i, t := range turns[:n] {
		if t.waits() || c.isProvisional(t) {
			n = i
			break
		}
	}
	for n > 0 && !turns[n-1].speaks() {
		n--
	}
	// The next message of the user would come before a change of tools.
	for n > 0 && c.to.system != nil && (turns[n-1].changesTools() || turns[n-1].pieces[0].from == nil) {
		n--
	}
	if n > 0 && c.grows(turns[n-1]) {
		n--
		// A call joins them all.
		for c.to.callAfterUser && n > 0 && turns[n-1].role == RoleAssistant {
			n--
		}
		return n, false
	}
	return n, n == 0
}

// waits reports whether a call of the turn has no result yet.
func (t *turn) waits() bool {
	return slices.ContainsFunc(t.pieces, (*Piece).waits)
}

func (p *Piece) waits() bool { return p.Kind == KindCall && p.done == nil && !p.runsOn }

// isProvisional reports whether the turn has a program that may still be abandoned, or a call whose
// real result may still take the place of the one that says that it runs.
func (c *conversation) isProvisional(t *turn) bool {
	return slices.ContainsFunc(t.pieces, func(p *Piece) bool {
		return p.Kind != KindResult && p.provisional || p.done != nil && p.done.provisional && p.turn == c.asked
	})
}

// grows reports whether the next message may become part of the turn: see say and joins.
func (c *conversation) grows(t *turn) bool {
	switch {
	case t.changesSettings():
		return true
	case c.to.alternates:
		return t.role != RoleTool || c.to.answers == RoleUser
	case c.to.loose || t.role != RoleAssistant:
		return false
	}
	return c.to.callAfterUser || !t.asStored()
}

// dropOpen leaves out calls that never got a result, and reasoning that would then end the turn. It
// returns false if there are none.
func (t *turn) dropOpen() bool {
	if !t.calls || !t.waits() {
		return false
	}
	open := map[string]bool{}
	for _, p := range t.pieces {
		if p.waits() {
			open[plain(p.ID)] = true
		}
	}
	t.aside = slices.DeleteFunc(t.aside, func(p *Piece) bool { return p.Kind != KindResult })
	t.pieces = slices.DeleteFunc(t.pieces, func(p *Piece) bool {
		return p.waits() || p.Kind == KindOther && open[plain(text(p.Raw, "toolCallId"))]
	})
	for n := len(t.pieces); n > 0 && !t.pieces[n-1].speaks(); n-- {
		t.pieces = t.pieces[:n-1]
	}
	return true
}

// dropThoughts leaves out reasoning at the end: what it led to is not there.
func dropThoughts(turns []*turn) []*turn {
	for len(turns) > 0 && !turns[len(turns)-1].speaks() {
		turns = turns[:len(turns)-1]
	}
	return turns
}

// forgetItems takes the ids of items of OpenAI Responses away. An item with an id wants its
// reasoning.
func (t *turn) forgetItems() {
	for _, p := range t.pieces {
		p.from.fits = false
		if (p.Kind == KindCall || hasType(p.Raw, "message")) && p.Raw != nil {
			p.Raw = without(p.Raw, func(key, _ []byte) bool { return jsonscan.Equal(key, "id") })
		}
	}
}

// hasShape reports whether a piece of the turn was stored in this shape.
func (t *turn) hasShape(shape Shape) bool {
	return slices.ContainsFunc(t.pieces, func(p *Piece) bool { return p.Shape == shape })
}

// speaks reports whether the turn has more than reasoning.
func (t *turn) speaks() bool {
	t.spoken = t.spoken || slices.ContainsFunc(t.pieces, (*Piece).speaks)
	return t.spoken
}

func (p *Piece) speaks() bool { return p.Kind != KindReasoning && p.Kind != KindMarker }

// results returns the turns behind a turn with calls: their results, and the files of these where
// the format has no place for them in a result.
func (c *conversation) results(t *turn) (turns []*turn) {
	var results []*Piece
	files := &turn{role: RoleUser}
	asStored := true
	for _, p := range t.pieces {
		if p.Kind != KindCall || p.done == nil || c.to.whole && p.from.fits {
			continue
		}
		done := p.done
		results = append(results, done)
		asStored = asStored && done.from.fits
		hasFiles := slices.ContainsFunc(done.Output, func(o Piece) bool { return o.Kind == KindMedia })
		if !hasFiles || c.to.media || c.verbatim(done) {
			continue
		}
		for k := range done.Output {
			if o := &done.Output[k]; o.Kind == KindMedia {
				o.from = &stored{seq: done.from.seq + "_" + strconv.Itoa(done.index), index: done.from.index}
				files.pieces = append(files.pieces, o)
			}
		}
	}
	if !c.to.whole {
		turns = c.resultTurns(append(results, t.aside...), asStored)
	}
	if len(files.pieces) > 0 && !t.waits() { // results come first
		turns = append(turns, files)
	}
	return turns
}

// verbatim reports whether a piece is sent as it was stored.
func (c *conversation) verbatim(p *Piece) bool {
	if p.Kind == KindResult && c.to.shape == Chat { // the whole message is the result
		return p.from.fits && p.sameID()
	}
	return p.raw(c.to.shape) != nil || c.to.whole && p.from.fits
}

// resultTurns makes turns of results. A provider takes its own in any order, and those with a role
// of their own also one by one.
func (c *conversation) resultTurns(results []*Piece, asStored bool) (turns []*turn) {
	if asStored {
		slices.SortFunc(results, func(a, b *Piece) int { return a.order - b.order })
	}
	apart := asStored && c.to.answers == RoleTool
	for i, p := range results {
		if i == 0 || apart && results[i-1].from != p.from {
			turns = append(turns, &turn{role: RoleTool})
		}
		last := turns[len(turns)-1]
		last.pieces = append(last.pieces, p)
		last.results = last.results || p.Kind == KindResult
	}
	return turns
}

// join appends a turn. Where the format wants it, it joins the one before if that has the same
// role.
func (c *conversation) join(turns []*turn, t *turn) []*turn {
	if n := len(turns); n > 0 && t.role == RoleUser && c.to.separates != nil && turns[n-1].results && c.to.separates(t) {
		return append(turns, fillerBetween(turns[n-1], t), t)
	}
	if n := len(turns); n > 0 && c.to.shape == Responses && turns[n-1].canMergeSettings(t) {
		turns[n-1].mergeSettings(t)
		return turns
	}
	if len(turns) == 0 || !c.joins(turns[len(turns)-1], t) {
		return append(turns, t)
	}
	if c.to.callAfterUser && t.role == RoleAssistant && t.has(KindCall) {
		turns = joinReplies(turns)
	}
	last := turns[len(turns)-1]
	if c.to.whole {
		last.pieces = append(last.pieces, &Piece{Kind: KindMarker, Shape: AISDK})
	}
	last.pieces = append(last.pieces, t.pieces...)
	last.role = t.role
	last.results = last.results || t.results
	return turns
}

// fillerBetween returns the reply that separates results from the user's next turn.
func fillerBetween(results, next *turn) *turn {
	from := &stored{index: max(next.last(false), results.last(false))}
	return &turn{role: RoleAssistant, filler: true, pieces: []*Piece{{Kind: KindText, Text: quoted(filler), from: from}}}
}

// joinReplies makes one turn of the assistant's turns at the end.
func joinReplies(turns []*turn) []*turn {
	first := len(turns) - 1
	for first > 0 && turns[first-1].role == RoleAssistant {
		first--
	}
	for _, t := range turns[first+1:] {
		turns[first].pieces = append(turns[first].pieces, t.pieces...)
	}
	return turns[:first+1]
}

func (c *conversation) joins(last, t *turn) bool {
	switch {
	case c.to.alternates && c.to.answers == RoleTool:
		return last.role == t.role
	case last.role == RoleSystem, t.role == RoleSystem:
		return false
	case c.to.answers != RoleUser && !c.to.whole, (last.role == RoleAssistant) != (t.role == RoleAssistant):
		return false
	case c.to.alternates:
		return true
	case t.role != RoleAssistant: // what the user said beside results
		from := t.pieces[0].from
		return from != nil && (!c.to.bareResults || from.fits) && slices.ContainsFunc(last.pieces, func(p *Piece) bool { return p.from == from })
	case c.to.callAfterUser && t.has(KindCall):
		return true
	}
	return !last.asStored() && !t.asStored()
}

// callsLast returns the pieces with the calls behind all others, in order.
func (t *turn) callsLast() []*Piece {
	sorted := make([]*Piece, 0, len(t.pieces))
	for _, p := range t.pieces {
		if p.Kind != KindCall {
			sorted = append(sorted, p)
		}
	}
	for _, p := range t.pieces {
		if p.Kind == KindCall {
			sorted = append(sorted, p)
		}
	}
	return sorted
}
