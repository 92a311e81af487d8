package selector

import (
	"bytes"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
)

// A step of an exchange begins where no call before it waits for a result behind it, and not in the
// middle of one answer of the model. Answers in several messages are those of OpenAI Responses,
// whose items are messages of their own, and parallel calls that a client stored one by one.

// newestStep returns where the newest step begins, at least lo.
func (s *reader) newestStep(lo, hi int) int { return s.stepBefore(lo, hi, true) }

// stepBefore is newestStep. Unless withCalls is set, it does not reach back to the calls of results
// that came after their step had ended, and leaves the ids of these in s.need.
func (s *reader) stepBefore(lo, hi int, withCalls bool) int {
	s.need.reset()
	last := hi
	// A result that never had a call could lead back to the beginning.
	for pos, left := s.s.Down(hi-1), searchMax; pos >= lo && left > 0; pos, left = s.s.Down(pos-1), left-1 {
		last = pos
		if s.gone(pos) {
			continue
		}
		_, parts := s.look(pos)
		s.missing(parts)
		if (s.need.len() == 0 || !withCalls) && s.beginsStep(pos, lo) {
			return pos
		}
	}
	if s.s.Down(last-1) < lo {
		return lo
	}
	return last
}

// missing takes the parts of the next message before those seen so far. It keeps in need the ids of
// the results whose call has not come yet, 0 for one without an id.
func (s *reader) missing(parts []pairedPart) {
	for i := 0; i < len(parts) && s.need.len() > 0; i++ {
		if p := &parts[i]; p.Kind == ring.PartCall {
			s.need.remove(p.ID)
			s.need.remove(0)
		}
	}
	for i := range parts {
		if p := &parts[i]; p.answers() && !s.need.has(p.ID) {
			s.need.add(p.ID)
		}
	}
}

// pairedPart is a part that knows whether its counterpart is in the same message.
type pairedPart struct {
	ring.Part
	paired bool
}

// pairParts marks the calls and results in s.parts that belong to each other. A result belongs to a
// call with its id anywhere in the message, and a call has its result if that comes after it. A
// result without an id fits every call.
func (s *reader) pairParts() {
	s.spend(len(s.parts))
	calls, results := false, false
	for i := range s.parts {
		calls = calls || s.parts[i].Kind == ring.PartCall
		results = results || s.parts[i].Kind == ring.PartResult
	}
	if !calls || !results {
		return
	}
	seen := &s.paired
	seen.reset()
	for i := len(s.parts) - 1; i >= 0; i-- {
		switch p := &s.parts[i]; p.Kind {
		case ring.PartResult:
			seen.add(p.ID)
		case ring.PartCall:
			p.paired = seen.has(p.ID) || seen.has(0)
		}
	}
	seen.reset()
	for i := range s.parts {
		if p := &s.parts[i]; p.Kind == ring.PartCall {
			seen.add(p.ID)
		}
	}
	for i := range s.parts {
		if p := &s.parts[i]; p.Kind == ring.PartResult {
			p.paired = p.ID == 0 || seen.has(p.ID)
		}
	}
}

// answers reports whether p is the result of a call that another message has.
func (p *pairedPart) answers() bool { return p.Kind == ring.PartResult && !p.paired }

// waits reports whether p is a call whose result its own message does not have.
func (p *pairedPart) waits() bool { return p.Kind == ring.PartCall && !p.paired }

// answers reports whether a message has a result of a call that another message has.
func answers(parts []pairedPart) bool {
	for i := range parts {
		if parts[i].answers() {
			return true
		}
	}
	return false
}

// waits reports whether a message has a call whose result it does not have itself.
func waits(parts []pairedPart) bool {
	for i := range parts {
		if parts[i].waits() {
			return true
		}
	}
	return false
}

// beginsStep reports whether a step begins at pos, lo being the first position that may.
func (s *reader) beginsStep(pos, lo int) bool {
	flags, parts := s.look(pos)
	if flags&(ring.FlagFollows|ring.FlagBlank) != 0 || answers(parts) {
		return false
	}
	before := s.s.Down(pos - 1)
	for before >= lo && s.gone(before) {
		before = s.s.Down(before - 1)
	}
	if before < lo {
		return true
	}
	last, parts := s.look(before)
	switch {
	case flags&(ring.FlagBegins|ring.FlagSystem) != 0, last&(ring.FlagBegins|ring.FlagSystem) != 0:
		return true
	case last&ring.FlagThought != 0, waits(parts):
		return false
	}
	if flags&last&ring.FlagItem != 0 && last&ring.FlagToolResult == 0 {
		return false
	}
	return flags&(ring.FlagToolCall|ring.FlagItem) == 0 || s.callerOf(pos) == 0
}

// nextStep returns the first position in [at, step) where a step begins, step if there is none.
func (s *reader) nextStep(at, lo, step int) int {
	for at = s.s.Up(at); at < step; at = s.s.Up(at + 1) {
		if !s.gone(at) && s.beginsStep(at, lo) {
			return at
		}
	}
	return step
}

// hasSteps reports whether the exchange that begins at pos, and ends at hi at the latest, has tool
// steps or has lost them to a cut.
func (s *reader) hasSteps(pos, hi int) bool {
	for left := searchMax; left > 0; left-- {
		next := s.s.Up(pos + 1)
		if next >= hi || s.begins(next) {
			return false
		}
		// The gap after a pinned message that a summary covers is no cut.
		if s.gapAfter(pos) && (s.opt.Trimmed || s.s.Place(pos) >= s.opt.Origin) {
			return true
		}
		pos = next
		if s.isToolStep(pos) {
			return true
		}
	}
	return false
}

// holdsSteps reports whether the message at pos may have calls with their results, as a reply of
// the ai-sdk has. The stored facts do not show those of the ai-sdk.
func (s *reader) holdsSteps(pos int) bool {
	flags := s.s.Flags(pos)
	if flags&ring.FlagToolCall != 0 && flags&ring.FlagToolResult != 0 {
		return true
	}
	// Version 0 has stored no facts, but the same message has them once it is loaded from history.
	if s.facts(pos)&(ring.FlagBegins|ring.FlagSystem) != 0 {
		return false
	}
	// A message with a key has a note too, which spares the read of its body. Without a key, as in
	// the history, it has to give the same result.
	byNote := s.s.Size(pos) >= ring.LargeMessage && s.facts(pos)&(ring.FlagToolCall|ring.FlagToolResult) == 0
	if byNote && pos >= len(s.s.Head) && !ring.NoteOf(s.s.AuxOn(pos)).Steps {
		if _, hasKey := s.s.Tail.Key(s.s.At(pos)); hasKey {
			return false
		}
	}
	onePart := flags&ring.FlagCurrent != 0 && len(s.s.AuxOn(pos)) == 0
	return s.ask(pos, memoHoldsSteps, func(json []byte) bool {
		if onePart && isPlainReply(json) {
			return false
		}
		if !bytes.Contains(json, []byte(`"toolCallId"`)) {
			return false
		}
		return !byNote || s.read(json) && s.msg.Has(message.KindCallResult)
	})
}

func (s *reader) mayHaveResults(pos int) bool {
	return s.facts(pos)&(ring.FlagToolResult|ring.FlagFollows) != 0 || s.holdsSteps(pos)
}

// callerOf returns the program of another message that the message at pos belongs to, 0 for none.
func (s *reader) callerOf(pos int) uint64 {
	if !s.ask(pos, memoNamesProgram, message.MayNameProgram) {
		return 0
	}
	for i := range s.partsOf(s.s.JSON(pos)) {
		ties := s.msg.Ties(i)
		if ties.Caller != 0 {
			return ties.Caller
		}
		if ties.Program != 0 {
			break // what follows belongs to that one
		}
	}
	return 0
}

// awaitsFirstResult reports whether one of s.need is the first result of a call before pos. It
// empties s.need as far as it searches.
func (s *reader) awaitsFirstResult(pos int) bool {
	for left := searchMax; left > 0 && s.need.len() > 0; left-- {
		pos = s.s.Down(pos - 1)
		if pos < s.fixed {
			break
		}
		if s.s.Hole(pos) {
			continue
		}
		_, parts := s.look(pos)
		for _, p := range parts {
			if p.Kind == ring.PartResult && p.ID != 0 {
				s.need.remove(p.ID)
			}
		}
		for _, p := range parts {
			if p.Kind == ring.PartCall && (s.need.has(p.ID) || s.need.has(0)) {
				return true
			}
		}
	}
	return false
}

// isToolStep reports whether the message at pos has calls or results.
func (s *reader) isToolStep(pos int) bool {
	return !s.s.Hole(pos) && (s.facts(pos)&(ring.FlagToolCall|ring.FlagToolResult) != 0 || s.holdsSteps(pos))
}

// precedesSkippedSteps reports whether skip_parts has removed steps right after pos.
func (s *reader) precedesSkippedSteps(pos int) bool {
	next := s.s.Up(pos + 1)
	return s.opt.SkipsParts && next < s.s.Len() && s.gapAfter(pos) && !s.begins(next)
}

// newestToolStep returns the last position from lo on that has calls or results, or -1. In a chat
// without any, a read searches only the messages that are new.
func (s *reader) newestToolStep(lo int) int {
	m, inLog := s.opt.Memo, len(s.s.Head)
	pos := s.s.Down(s.s.Len() - 1)
	for ; pos >= lo; pos = s.s.Down(pos - 1) {
		if m != nil && pos >= inLog && m.hasNoTool(s.s.Seq(pos)) {
			pos = s.s.Pos(max(m.noTool.From, s.s.From))
		} else if s.isToolStep(pos) || s.precedesSkippedSteps(pos) {
			break
		}
	}
	if m != nil && len(s.s.Holes) == 0 {
		m.noTool = ring.Range{From: s.s.Seq(max(pos+1, inLog)), To: min(s.s.Last, m.last)}
	}
	if pos < lo {
		return -1
	}
	return pos
}
