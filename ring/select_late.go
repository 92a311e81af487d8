package ring

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

// From state machine version 3 on, a finished tool result stays in the window, because its tool has
// had its effect and the model might run it again:
//
//   - A result that arrives after the conversation went on is served right after its call.
//   - Of parallel calls, only those without a result are left out.
//   - A call or result stays if its counterpart may be a message of an unknown shape.

// lateMax is how many messages a result may be away from its call and still be paired with it when
// the window is cut, and how many unanswered calls wait for late results.
const lateMax = 64

// openStep is a step that ended with calls that had no result.
type openStep struct {
	from, to int  // its positions in Selection.openMessages
	finished bool // one of its calls has a result
}

// openCall is a call of s.openSteps[step] without a result.
type openCall struct {
	id     uint64
	step   int
	reused bool // a later call has the same id, and any result is that one's
}

// move says that the late result at pos is served right after the message at position after.
type move struct{ pos, after int }

// running returns the newest user message, -1 if there is none, and the start of the newest step.
// If that step is a late result, it reaches back to its call where that fits the ceiling.
func (s *Selection) running(ceiling uint64) (user, step int) {
	n := s.s.len()
	user = s.newestUser(s.fixed)
	step = s.newestStep(max(user+1, s.fixed), n)
	if !s.opt.Keep || user < 0 || len(s.need) == 0 {
		return user, step
	}
	for pos, left := s.s.down(user-1), lateMax; pos >= s.fixed && left > 0; pos, left = s.s.down(pos-1), left-1 {
		if s.examined(pos); s.gone(pos) {
			continue
		}
		_, parts := s.look(pos)
		if s.missing(parts); len(s.need) > 0 || !s.beginsStep(pos, s.fixed) {
			continue
		}
		asked := s.userBefore(pos, s.fixed, searchMax)
		if s.sum(max(asked, 0), asked+1)+s.sum(pos, n) <= ceiling {
			return asked, pos
		}
		break
	}
	return user, step
}

// suspend keeps the step at hand, which has open calls, for results that may still come.
func (s *Selection) suspend() {
	t := &s.step
	for _, id := range t.open {
		s.openCalls = append(s.openCalls, openCall{id: id, step: len(s.openSteps)})
	}
	from := len(s.openMessages)
	s.openMessages = append(s.openMessages, t.messages...)
	s.openSteps = append(s.openSteps, openStep{from, len(s.openMessages), t.finished})
}

// noteCall records a call with this id. Some servers number the calls of each reply from zero.
func (s *Selection) noteCall(id uint64) {
	for i := max(len(s.openCalls)-lateMax, 0); i < len(s.openCalls); i++ {
		s.openCalls[i].reused = s.openCalls[i].reused || s.openCalls[i].id == id
	}
}

// answerLate pairs a result in the message at pos with a call of an earlier step. It returns the
// last position of that step, or -1 if no such call waits.
func (s *Selection) answerLate(pos int, id uint64) int {
	for i := len(s.openCalls) - 1; i >= max(len(s.openCalls)-lateMax, 0); i-- {
		c := s.openCalls[i]
		step := &s.openSteps[c.step]
		last := s.openMessages[step.to-1]
		if c.id != id || c.reused {
			continue
		}
		step.finished = true
		s.openCalls = slices.Delete(s.openCalls, i, i+1)
		s.gap, s.changed = min(s.gap, s.openMessages[step.from]), max(s.changed, pos+1)
		if s.tail > 0 || s.opt.Trimmed {
			// While the result was the newest step, the window was cut around its call.
			// The next reply has seen that cut, and no later read repeats it.
			s.changed = max(s.changed, s.s.up(pos+1)+1)
		}
		return last
	}
	return -1
}

// dropOpenCalls marks the calls that never got a result.
func (s *Selection) dropOpenCalls() {
	for calls := s.openCalls; len(calls) > 0; {
		step := &s.openSteps[calls[0].step]
		messages := s.openMessages[step.from:step.to]
		s.need = s.need[:0]
		for at := calls[0].step; len(calls) > 0 && calls[0].step == at; calls = calls[1:] {
			if s.answeredByUnknown(messages, calls[0].id) {
				step.finished = true
			} else {
				s.need = append(s.need, calls[0].id)
			}
		}
		switch {
		case len(s.need) == 0:
		case step.finished:
			s.dropSiblings(messages)
		default:
			s.dropStep(messages)
		}
	}
}

// dropSiblings marks the calls in s.need, in a step whose other calls have results.
func (s *Selection) dropSiblings(messages []int) {
	s.answeredNames(messages)
	// The parts between this one and the next reasoning or result: whether one of them stays,
	// whether the first goes, and the index of the last message that has any.
	followed, lost, thought, end := false, false, false, len(messages)-1
	for at, pos := range slices.Backward(messages) {
		json := s.s.json(pos)
		for i, p := range slices.Backward(s.partsOf(json)) {
			drop := false
			switch {
			case p.Kind == message.KindReasoning && p.Shape == message.Chat:
				// It is a field of the message.
			case p.Kind == message.KindReasoning:
				// OpenAI wants reasoning with the item that followed it, and items
				// with an id with their reasoning.
				drop, thought = !followed || lost && p.Shape == message.Responses, true
				for k := at; k <= end && drop && followed; k++ {
					s.marks = append(s.marks, mark{pos: messages[k], bare: true})
				}
			case p.Kind == message.KindResult:
				followed, end = false, at
			case s.msg.IsApproval(i):
				drop = true
			case p.Kind != message.KindMarker:
				if thought {
					followed, thought, end = false, false, at
				}
				drop = kindOf(&p) == PartCall && s.unanswered(json, i)
				followed, lost = followed || !drop, drop
			}
			if drop {
				s.orphans, s.marks = append(s.orphans, partAt{pos, i}), append(s.marks, mark{pos: pos})
			}
		}
	}
}

// dropItemIDs removes the ids of OpenAI Responses items from the message at s.edited[from:].
func (s *Selection) dropItemIDs(from int) {
	json := s.edited[from:]
	for _, p := range slices.Backward(s.partsOf(json)) {
		if p.Shape == message.Responses && p.Raw.From > 0 && !message.Lookup(json, p.Raw, "call_id").None() {
			s.dropID(from + p.Raw.From)
		}
	}
	if len(json) > 0 && s.msg.Item && !s.msg.Has(message.KindResult) {
		s.dropID(from)
	}
}

// dropID removes the field "id" from the object at s.edited[at:], which has other fields too.
func (s *Selection) dropID(at int) {
	for o, before := jsonscan.Object(s.edited, at), 0; o.Next(); {
		key := o.KeyStart()
		isID := jsonscan.Equal(o.Key(), "id")
		end := len(o.Value()) + o.Start()
		switch {
		case !isID:
			before = end
			continue
		case before > 0:
			key = before
		case o.Next():
			end = o.KeyStart()
		}
		s.edited = slices.Delete(s.edited, key, end)
		return
	}
}

// answeredNames fills s.names with the tools that the results without an id name.
func (s *Selection) answeredNames(messages []int) {
	if s.names = s.names[:0]; !slices.Contains(s.need, 0) {
		return
	}
	add := func(pos int) {
		for i := range s.partsOf(s.s.json(pos)) {
			if p := &s.msg.Parts[i]; p.Kind == message.KindResult && p.ID == 0 {
				s.names = append(s.names, toolName(s.s.json(pos), p.Raw))
			}
		}
	}
	for _, pos := range messages {
		add(pos)
	}
	for _, m := range s.moves {
		if m.after == messages[len(messages)-1] {
			add(m.pos)
		}
	}
}

// unanswered reports whether the call in part i of s.msg is one of s.need, and takes it from there.
func (s *Selection) unanswered(json []byte, i int) bool {
	p := &s.msg.Parts[i]
	at := slices.Index(s.need, p.ID)
	if at < 0 {
		return false
	}
	if named := slices.Index(s.names, toolName(json, p.Raw)); p.ID == 0 && named >= 0 && s.names[named] != 0 {
		s.names = slices.Delete(s.names, named, named+1)
		return false
	}
	s.need = slices.Delete(s.need, at, at+1)
	return true
}

// partsOf reads a message and returns its parts.
func (s *Selection) partsOf(json []byte) []message.Part {
	if !s.read(json) {
		return nil
	}
	return s.msg.Parts
}

// toolName returns a hash of the tool's name in a call or result of Gemini, 0 for other parts.
func toolName(json []byte, part message.Span) uint64 {
	block := message.Lookup(json, part, "functionCall", "function_call", "functionResponse", "function_response")
	if name := message.Lookup(json, block, "name"); !name.None() && json[name.From] == '"' {
		return jsonscan.Hash(name.Of(json))
	}
	return 0
}

// answeredByUnknown reports whether a message of an unknown shape in or after the step may be the
// result of its call with this id.
func (s *Selection) answeredByUnknown(messages []int, id uint64) bool {
	for _, pos := range messages {
		json := s.s.json(pos)
		for i := range s.partsOf(json) {
			if p := s.msg.Parts[i]; kindOf(&p) == PartCall && p.ID == id {
				return s.unknownNear(pos, 1, p.IDRaw.Of(json))
			}
		}
	}
	return false
}

// calledByUnknown reports whether a message of an unknown shape may be the call of the result in a
// part of the message at pos.
func (s *Selection) calledByUnknown(pos, part int) bool {
	json := s.s.json(pos)
	return s.read(json) && part < len(s.msg.Parts) && s.unknownNear(pos, -1, s.msg.Parts[part].IDRaw.Of(json))
}

// unknownNear reports whether one of the served messages after (direction 1) or before (-1) pos
// has a part of an unknown shape that mentions id, a JSON string. Without an id, the neighbor
// counts if it has such a part and is not the user's.
func (s *Selection) unknownNear(pos, direction int, id []byte) bool {
	for left := lateMax; left > 0; left-- {
		if direction > 0 {
			pos = s.s.up(pos + 1)
		} else {
			pos = s.s.down(pos - 1)
		}
		if pos < s.fixed || !s.served(pos) {
			return false
		}
		if s.s.hole(pos) {
			continue
		}
		json := s.s.json(pos)
		if bytes.Contains(json, id) && s.read(json) && (len(id) > 0 || s.msg.Role != message.RoleUser) {
			unknown := func(p message.Part) bool {
				return p.Kind == message.KindOther && p.Shape == message.Any && bytes.Contains(p.Raw.Of(json), id)
			}
			if slices.ContainsFunc(s.msg.Parts, unknown) || hasUnknownContent(&s.msg, json) {
				return true
			}
		}
		if len(id) == 0 {
			return false
		}
	}
	return false
}

// moveLateResults reorders s.kept so that each late result follows the step of its call.
func (s *Selection) moveLateResults() {
	for _, m := range slices.Backward(s.moves) {
		i := s.split(m.pos)
		if k := s.kept[i]; k.lo < m.pos {
			s.kept[i].hi = m.pos
		} else {
			s.kept = slices.Delete(s.kept, i, i+1)
		}
		s.kept = slices.Insert(s.kept, s.split(m.after)+1, stretch{m.pos, m.pos + 1})
	}
}

// split makes a stretch of s.kept end with pos, and returns its index.
func (s *Selection) split(pos int) int {
	i := slices.IndexFunc(s.kept, func(k stretch) bool { return k.lo <= pos && pos < k.hi })
	if k := s.kept[i]; k.hi > pos+1 {
		s.kept[i].hi = pos + 1
		s.kept = slices.Insert(s.kept, i+1, stretch{pos + 1, k.hi})
	}
	return i
}
