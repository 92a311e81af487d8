package selector

import (
	"cmp"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
)

// A finished tool result stays in the window, because its tool has had its effect and
// the model might run it again:
//
//   - A result that arrives after the conversation went on is served right after its call.
//     The output of a provider's own tool is part of a reply, and stays where that is.
//   - Of parallel calls, only those without a result are left out.
//   - A call or result stays if its counterpart may be a message of an unknown shape
//     (repairer_unknown.go).

// lateMax is how many messages a result may be away from its call and still be paired with it when
// the window is cut, and how many unanswered calls wait for late results.
const lateMax = 64

// openStep is a step that ended with calls that had no result.
type openStep struct {
	from, to int     // its positions in repairer.openMessages
	finished bool    // one of its calls has a result
	repeated bool    // see step.repeated
	standIns stretch // its indexes in plan.standIns
}

// openCall is a call of s.openSteps[step] without a result.
type openCall struct {
	id     uint64
	step   int
	reused bool // a later call has the same id, and any result is that one's
}

// move says that the late result at pos is served right after the message at position after.
type move struct{ pos, after int }

// mayFollowRemoved is removedBefore that also knows the purged messages of a client's own history.
func (s *repairer) mayFollowRemoved(pos int) bool {
	if s.opt.Unstored && s.opt.AfterGap != nil {
		return s.opt.AfterGap(s.s.Place(pos))
	}
	return s.removedBefore(pos)
}

// abandonsCalls reports whether the step at the end of the window has calls that will get no
// result, although the conversation has not gone on.
func (s *repairer) abandonsCalls() bool {
	t := &s.step
	if t.open.len() == 0 || !t.answered {
		return false
	}
	// Their result may be the message that was removed.
	if s.opt.Rendered && slices.ContainsFunc(t.messages[1:], s.mayFollowRemoved) {
		return true
	}
	s.need.reset() // the results
	for _, pos := range slices.Backward(t.messages) {
		flags, parts := s.look(pos)
		for _, p := range parts {
			if p.answers() {
				s.need.add(p.ID)
			}
		}
		switch {
		case !waits(parts):
		case flags&ring.FlagItem != 0:
			// Items of one reply are answered in any order, but a retry may have stored one twice.
			for id := range t.open.all {
				if id == 0 || !s.need.has(id) {
					return false
				}
			}
			return true
		default:
			// The model has replied again, and that reply has all its results.
			return !t.programmed && !slices.ContainsFunc(parts, func(p pairedPart) bool { return p.waits() && !s.need.remove(p.ID) })
		}
	}
	return false
}

// suspend keeps the step at hand, which has open calls, for results that may still come.
func (s *repairer) suspend() {
	t := &s.step
	for id := range t.open.all {
		s.openCalls = append(s.openCalls, openCall{id: id, step: len(s.openSteps)})
	}
	from := len(s.openMessages)
	s.openMessages = append(s.openMessages, t.messages...)
	s.openSteps = append(s.openSteps, openStep{from: from, to: len(s.openMessages), finished: t.finished, repeated: t.repeated})
}

// noteCall records a call with this id. Some servers number the calls of each reply from zero.
func (s *repairer) noteCall(id uint64) {
	for i := max(len(s.openCalls)-lateMax, 0); i < len(s.openCalls); i++ {
		s.openCalls[i].reused = s.openCalls[i].reused || s.openCalls[i].id == id
	}
}

// answerLate pairs a result in the message at pos with a call of an earlier step. It returns the
// last position of that step, or -1 if no such call waits.
func (s *repairer) answerLate(pos int, id uint64) int {
	for i := len(s.openCalls) - 1; i >= max(len(s.openCalls)-lateMax, 0); i-- {
		c := s.openCalls[i]
		step := &s.openSteps[c.step]
		last := s.openMessages[step.to-1]
		if c.id != id || c.reused {
			continue
		}
		step.finished = true
		s.openCalls = slices.Delete(s.openCalls, i, i+1)
		s.gap = min(s.gap, s.openMessages[step.from])
		s.noteChange(pos + 1)
		if s.tail > 0 || s.opt.Trimmed {
			// While the result was the newest step, the window was cut around its call.
			// The next reply has seen that cut, and no later read repeats it.
			s.noteChange(s.s.Up(pos+1) + 1)
		}
		return last
	}
	return -1
}

// hasHostedOutput reports whether the message at pos is a reply with the output of a tool that the provider
// runs. An application may also store its own results under the role of the assistant.
func (s *repairer) hasHostedOutput(pos int) bool {
	if !s.read(s.s.JSON(pos)) || s.msg.Role != message.RoleAssistant {
		return false
	}
	for i := range s.msg.Parts {
		if s.msg.Ties(i).Ends {
			return true
		}
	}
	return false
}

// dropOpenCalls marks the calls that never got a result.
func (s *repairer) dropOpenCalls() {
	for calls := s.openCalls; len(calls) > 0; {
		step := &s.openSteps[calls[0].step]
		messages := s.openMessages[step.from:step.to]
		s.need.reset()
		s.findCalls(messages)
		var waiting map[uint64]bool
		if s.opt.KeepOpenCalls { // other windows stay as they were
			waiting = s.waitingCalls(messages)
		}
		for at := calls[0].step; len(calls) > 0 && calls[0].step == at; calls = calls[1:] {
			id := calls[0].id
			if s.answeredByUnknown(id) || waiting != nil && !waiting[id] {
				step.finished = true
			} else {
				s.need.add(id)
			}
		}
		if s.need.len() == 0 {
			continue
		}
		if !step.repeated && (s.opt.KeepOpenCalls || slices.ContainsFunc(messages, s.mayStillRun)) {
			step.standIns = s.keepOpenCalls(messages)
		}
		if step.finished || step.standIns.lo < step.standIns.hi {
			s.dropSiblings(messages)
		} else {
			s.dropStep(messages)
		}
	}
}

// dropSiblings marks the calls in s.need, in a step whose other calls have results.
func (s *repairer) dropSiblings(messages []int) {
	s.answeredNames(messages)
	// The parts between this one and the next reasoning or result: whether one of them stays,
	// whether the first goes, and the index of the last message that has any.
	followed, lost, thought, end := false, false, false, len(messages)-1
	bare := len(messages) // the first message that is marked as bare
	for at, pos := range slices.Backward(messages) {
		json := s.s.JSON(pos)
		field, stays := -1, false // its "reasoning_content", and whether anything else stays
		for i, p := range slices.Backward(s.partsOf(json)) {
			drop := false
			switch {
			case p.Kind == message.KindReasoning && p.Shape == message.Chat:
				field = i
				continue
			case p.Kind == message.KindReasoning:
				// OpenAI wants reasoning with the item that followed it, and items
				// with an id with their reasoning.
				drop, thought = !followed || lost && p.Shape == message.Responses, true
				if drop && followed {
					for k := at; k <= end && k < bare; k++ {
						s.marks = append(s.marks, mark{pos: messages[k], bare: true})
					}
					bare = at
				}
			case p.Kind == message.KindResult:
				followed, end = false, at
			case s.msg.IsApproval(i):
				drop = !s.history.denied.has(s.msg.Approval(i).ID)
			case p.Kind != message.KindMarker:
				if thought {
					followed, thought, end = false, false, at
				}
				drop = kindOf(&p) == ring.PartCall && s.unanswered(json, i)
				followed, lost = followed || !drop, drop
			}
			if drop {
				s.dropPart(partAt{pos, i})
			}
			stays = stays || !drop && !p.Empty
		}
		if field >= 0 && !stays && (len(s.msg.Parts) > 1 || !followed) {
			s.dropPart(partAt{pos, field})
		}
	}
}

// dropItemIDs removes the ids of OpenAI Responses items from the message at s.edited[from:].
func (s *repairer) dropItemIDs(from int) {
	json := s.edited[from:]
	ids := s.itemIDs[:0]
	for _, p := range s.partsOf(json) {
		if p.Shape == message.Responses && p.Raw.From > 0 && !message.Lookup(json, p.Raw, "call_id").None() {
			ids = appendIDField(ids, json, p.Raw.From)
		}
	}
	if len(json) > 0 && s.msg.Item && !s.msg.Has(message.KindResult) {
		ids = appendIDField(ids, json, 0)
	}
	slices.SortFunc(ids, func(a, b message.Span) int { return a.From - b.From })
	s.itemIDs = ids

	// What stays moves to the front, in place.
	s.edited = s.edited[:from]
	copied := 0
	for _, id := range ids {
		s.edited = append(s.edited, json[copied:max(id.From, copied)]...)
		copied = max(id.To, copied)
	}
	s.edited = append(s.edited, json[copied:]...)
}

// appendIDField appends the span of the field "id" of the object at json[at:], with one of the
// commas beside it. The object has other fields too.
func appendIDField(dst []message.Span, json []byte, at int) []message.Span {
	for o, before := jsonscan.Object(json, at), 0; o.Next(); {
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
		return append(dst, message.Span{From: key, To: end})
	}
	return dst
}

// answeredNames fills s.names with the tools that the results without an id name.
func (s *repairer) answeredNames(messages []int) {
	s.names.reset()
	if !s.need.has(0) {
		return
	}
	add := func(pos int) {
		for i := range s.partsOf(s.s.JSON(pos)) {
			if p := &s.msg.Parts[i]; p.Kind == message.KindResult && p.ID == 0 {
				s.names.add(toolName(s.s.JSON(pos), p.Raw))
			}
		}
	}
	for _, pos := range messages {
		add(pos)
	}
	for _, m := range s.movesTo(messages) {
		add(m.pos)
	}
}

// movesTo returns the late results of the step that has these messages.
func (s *repairer) movesTo(messages []int) []move {
	last := messages[len(messages)-1]
	byStep := func(m move, after int) int { return m.after - after }
	from, _ := slices.BinarySearchFunc(s.movesByStep, last, byStep)
	to, _ := slices.BinarySearchFunc(s.movesByStep, last+1, byStep)
	return s.movesByStep[from:to]
}

// unanswered reports whether the call in part i of s.msg is one of s.need, and takes it from there.
func (s *repairer) unanswered(json []byte, i int) bool {
	p := &s.msg.Parts[i]
	if p.ID == 0 && s.need.has(0) {
		// Calls without ids are told apart by the tool that a result names.
		if name := toolName(json, p.Raw); name != 0 && s.names.remove(name) {
			return false
		}
	}
	return s.need.remove(p.ID)
}

// toolName returns a hash of the tool's name in a call or result of Gemini, 0 for other parts.
func toolName(json []byte, part message.Span) uint64 {
	block := message.Lookup(json, part, "functionCall", "function_call", "functionResponse", "function_response")
	if name := message.Lookup(json, block, "name"); !name.None() && json[name.From] == '"' {
		return jsonscan.Hash(name.Of(json))
	}
	return 0
}

// sortMoves fills s.movesByStep.
func (s *repairer) sortMoves() {
	s.movesByStep = append(s.movesByStep[:0], s.moves...)
	slices.SortFunc(s.movesByStep, func(a, b move) int { return cmp.Or(a.after-b.after, a.pos-b.pos) })
}

// moveLateResults reorders s.kept so that each late result follows the step of its call.
func (s *repairer) moveLateResults() {
	if len(s.moves) == 0 {
		return
	}
	out := s.moved[:0]
	add := func(lo, hi int) {
		if lo < hi {
			out = append(out, stretch{lo, hi})
		}
	}
	leaving, arriving := s.moves, s.movesByStep
	for _, k := range s.kept {
		// Each round takes one move from one of the lists. A result arrives before it leaves,
		// since its call comes first.
		for len(leaving) > 0 {
			if len(arriving) > 0 && arriving[0].after < min(k.hi, leaving[0].pos) {
				m := arriving[0]
				add(k.lo, m.after+1)
				add(m.pos, m.pos+1)
				k.lo, arriving = m.after+1, arriving[1:]
			} else if leaving[0].pos < k.hi {
				add(k.lo, leaving[0].pos)
				k.lo, leaving = leaving[0].pos+1, leaving[1:]
			} else {
				break
			}
		}
		add(k.lo, k.hi)
	}
	s.kept, s.moved = out, s.kept
}
