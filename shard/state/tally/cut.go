package tally

import (
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// cut is where a window begins after its system messages and summary.
type cut struct {
	start    int
	question int  // a user message before start that stays, -1 for none
	running  bool // it is the newest one, and its first step may stay too
}

// keptUsual is how many copies fit into a list on the stack.
const keptUsual = 16

// Newest returns the window of the newest limit messages. It begins with a step, and keeps the
// question of an exchange that it cuts among tool steps. Messages do not count if skip_parts has
// left nothing of them.
//
// A result that arrives after the user spoke again keeps the step of its call.
func (t Tally) Newest(limit int, saved Saved) ring.Window {
	w := t.walk()
	start := w.newestShown(limit, saved)
	if w.s.Down(start-1) < w.fixed {
		return t.Window
	}
	user := w.newestUser()
	if call := w.lateCall(user); call >= 0 {
		user = w.flaggedBefore(call, ring.FlagBegins)
		start = min(start, call)
	}
	if start > user {
		start = w.stepAround(min(start, w.s.Len()-1), max(user+1, w.fixed))
		return w.apply(cut{start, user, true}, user)
	}
	c := cut{start: w.stepAfter(start, w.fixed, user), question: -1}
	if w.is(c.start, ring.FlagBegins) {
		return w.apply(c, user)
	}
	var room [keptUsual]int
	question := w.flaggedBefore(c.start, ring.FlagBegins)
	pins := w.appendPins(room[:0], user)
	switch {
	case question < 0 || slices.Contains(pins, question):
	case w.hasSteps(question):
		// The question takes the place of one more message.
		c.start = w.stepAfter(start+1, w.fixed, user)
		if !w.is(c.start, ring.FlagBegins) {
			c.question = question
		}
	case w.PinsExchange && len(pins) > 0:
		// The rest of the exchange goes too, or it would read as the reply to a pinned question.
		c.start = w.nextQuestion(c.start, user)
	}
	return w.apply(c, user)
}

// nextQuestion returns the first position from start on that begins an exchange, at most user. It gives up after scanMax.
func (w *walk) nextQuestion(start, user int) int {
	for left := scanMax; start < user && left > 0 && !w.is(start, ring.FlagBegins); left-- {
		start = w.s.Up(start + 1)
	}
	return start
}

// Grid describes the lines at which the policy "budget" cuts. They lie at the multiples of Step in
// the running sum of the log's tokens less Skew.
type Grid struct{ Step, Skew uint64 }

// Fit returns the window that begins after the oldest line from which on it has at most ceiling
// tokens. The newest user message and the newest step stay in any case.
func (t Tally) Fit(ceiling uint64, g Grid) ring.Window {
	w := t.walk()
	n := w.s.Len()
	if t.Used <= ceiling || w.fixed == n {
		return t.Window
	}
	room := ceiling - min(w.s.Sum(0, w.fixed), ceiling)
	total := int64(t.Tail.Cum(t.Tail.Newest()) - g.Skew)
	phase := uint64((total%int64(g.Step) + int64(g.Step)) % int64(g.Step))
	oldest := room + (phase+g.Step-room%g.Step)%g.Step

	user := w.newestUser()
	step := w.stepAround(n-1, max(user+1, w.fixed))
	// Bounded: the caller's grid has about 20 lines in a ceiling.
	for line := uint64(0); line <= oldest/g.Step+1; line++ {
		at := w.s.Suffix(w.fixed, n, oldest-min(line*g.Step, oldest))
		if at > user {
			break
		}
		if t.trimmed() && at < min(len(w.s.Head), user) {
			continue // the line lies before the last cut
		}
		if c := w.inEarlierExchange(at, user); w.size(c, user) <= room {
			return w.apply(c, user)
		}
	}
	if user >= 0 {
		for _, c := range [...]cut{w.inEarlierExchange(user, user), {start: user, question: -1}} {
			if w.size(c, user) <= room {
				return w.apply(c, user)
			}
		}
	}
	lo := max(user+1, w.fixed)
	for line := uint64(0); line <= oldest/g.Step+1; line++ {
		at := w.s.Suffix(lo, n, oldest-min(line*g.Step, oldest))
		if t.trimmed() && at < min(len(w.s.Head), step) {
			continue
		}
		if c := (cut{w.stepAfter(at, lo, step), user, true}); w.size(c, user) <= room {
			return w.apply(c, user)
		}
	}
	return w.apply(cut{start: step, question: user}, user)
}

// inEarlierExchange returns the cut for a line at a position up to the newest user message: at the
// next step if the exchange there has tool steps, else at the next exchange.
func (w *walk) inEarlierExchange(at, user int) cut {
	start := w.s.Up(at)
	if start < user && !w.is(start, ring.FlagBegins) {
		question := w.flaggedBefore(start, ring.FlagBegins)
		// An exchange whose question a summary covers continues after that summary.
		if (question >= 0 || w.s.Summary > 0) && w.hasSteps(max(question, w.fixed)) {
			start = w.stepAfter(start, max(question+1, w.fixed), user)
		} else {
			start = w.nextQuestion(start, user)
		}
	}
	// Reads keep the question of an exchange with tool steps, however far back it is.
	question := w.flaggedBefore(start, ring.FlagBegins)
	if question >= 0 && !w.hasSteps(question) {
		question = -1
	}
	return cut{start: start, question: question}
}

// appendKept appends the positions before c.start that stay because of the cut, in any order.
func (w *walk) appendKept(dst []int, c cut, user int) []int {
	end := c.start
	if user >= 0 {
		end = min(end, user)
	}
	dst = w.appendPins(dst, end)
	if c.question < 0 {
		return dst
	}
	if !slices.Contains(dst, c.question) {
		dst = append(dst, c.question)
	}
	if !c.running || w.gapAfter(c.question) {
		return dst
	}
	// Claude needs the signed thinking in the first step of a running turn.
	first := w.s.Up(c.question + 1)
	if first >= c.start || w.s.Hole(first) {
		return dst
	}
	signed := w.noteAt(first).Signed
	if !signed && first >= len(w.s.Head) {
		return dst
	}
	end = w.stepAfter(first+1, first, min(c.start, first+stepMax+1))
	// Version 3 has no notes, but has copied the step for the same reason.
	if end > first+stepMax || !signed && !w.gapAfter(end-1) {
		return dst
	}
	for pos := first; pos < end; pos = w.s.Up(pos + 1) {
		if !w.s.Hole(pos) {
			dst = append(dst, pos)
		}
	}
	return dst
}

// size returns the tokens of a cut, without system messages and summary.
func (w *walk) size(c cut, user int) uint64 {
	var room [keptUsual]int
	tokens := w.s.Sum(c.start, w.s.Len())
	for _, pos := range w.appendKept(room[:0], c, user) {
		tokens += uint64(w.s.Tokens(pos))
	}
	return tokens
}

// apply returns the window of a cut. user is the newest user message.
func (w *walk) apply(c cut, user int) ring.Window {
	if c.question >= 0 && c.question == c.start-1 {
		c = cut{start: c.question, question: -1}
	}
	if c.start <= w.fixed {
		return w.Window
	}
	var room [keptUsual]int
	kept := w.appendKept(room[:0], c, user)
	if pos := w.newest(c.start, ring.FlagCompaction, w.Tail.NewestCompaction()); pos >= 0 {
		kept = append(kept, pos)
	}
	for pos := w.s.Up(0); pos < w.fixed; pos = w.s.Up(pos + 1) {
		kept = append(kept, pos)
	}
	old := len(w.s.Head)
	for pos := c.start; pos < old; pos++ {
		kept = append(kept, pos)
	}
	slices.Sort(kept)
	kept = slices.Compact(kept)

	var head ring.Head
	if w.Head != nil {
		head = *w.Head
	}
	// A window that slides keeps its head, and so costs no allocation.
	if len(kept) != old || old > 0 && kept[old-1] != old-1 {
		head.Msgs = make([]ring.HeadMsg, 0, len(kept))
		for _, pos := range kept {
			head.Msgs = append(head.Msgs, w.copyOf(pos))
		}
		if head.Summary == 0 { // otherwise it is the position of the summary, which stays
			head.Lead, _ = slices.BinarySearch(kept, w.lead)
		}
	}
	return w.with(head, c.start)
}

// with returns the window that has head, and the log from the position start on.
func (w *walk) with(head ring.Head, start int) ring.Window {
	next := w.Window
	start = max(start, len(w.s.Head))
	next.LiveFrom = w.s.Seq(start)
	head.Tokens = ring.TokensOf(head.Msgs)
	head.Holes = w.s.HolesFrom(next.LiveFrom)
	next.Used = head.Tokens + w.s.Sum(start, w.s.Len())
	return ring.WithHead(next, head)
}
