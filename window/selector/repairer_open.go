package selector

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
)

// A call without a result may have had its effect, such as a refund. If it is dropped, the model may
// repeat it. With Options.KeepOpenCalls it stays, and a stand-in takes the place of its result.

// keepOpenCalls takes the calls that can have a stand-in out of s.need, and returns their indexes
// in s.standIns. messages are their step, for which findCalls has run.
func (s *repairer) keepOpenCalls(messages []int) stretch {
	s.answeredNames(messages)
	unapproved := s.unapprovedCalls(messages)
	first := len(s.standIns)
	var dropped []uint64
	for _, pos := range slices.Backward(messages) {
		json := s.s.JSON(pos)
		var running map[uint64]bool
		if s.mayStillRun(pos) && s.read(json) {
			running = s.msg.BackgroundCalls()
		}
		for i, p := range slices.Backward(s.partsOf(json)) {
			if kindOf(&p) != ring.PartCall || !s.unanswered(json, i) {
				continue
			}
			result, ok := s.msg.StandInFor(i, unapproved[p.ID])
			if running[p.ID] {
				result.Text = message.StillRuns
			}
			isWanted := s.opt.KeepOpenCalls || running[p.ID]
			original, _ := s.firstCall(p.ID)
			isCopy := p.ID != 0 && (original.pos != pos || original.raw != p.IDRaw) // a retry has stored it twice
			if !ok || isCopy || !isWanted {
				dropped = append(dropped, p.ID)
				continue
			}
			s.standIns = append(s.standIns, standIn{StandIn: result, of: pos, after: pos})
		}
	}
	for _, id := range dropped {
		s.need.add(id)
	}
	slices.Reverse(s.standIns[first:])
	return stretch{first, len(s.standIns)}
}

// waitingCalls returns the ids of the calls of a step that have no result in their own message. It reads the
// messages, since facts that 0.12.0 has stored take the finished calls of TanStack AI for open ones.
func (s *repairer) waitingCalls(messages []int) map[uint64]bool {
	waiting := map[uint64]bool{}
	for _, pos := range messages {
		var answered idList
		for _, p := range slices.Backward(s.partsOf(s.s.JSON(pos))) {
			switch kindOf(&p) {
			case ring.PartResult:
				answered.add(p.ID)
			case ring.PartCall:
				waiting[p.ID] = waiting[p.ID] || !answered.has(p.ID)
			}
		}
	}
	return waiting
}

// mayStillRun reports whether the message at pos may have a call that the AI SDK runs in the background.
// Such a call stays in every read. It ends with its reply, so a later question shows that it was abandoned.
func (s *repairer) mayStillRun(pos int) bool {
	return bytes.Contains(s.s.JSON(pos), []byte(`"runningToolResults"`)) && s.newestUser(pos) < 0
}

// unapprovedCalls returns the ids of the calls of a step that have asked for an approval in vain.
func (s *repairer) unapprovedCalls(messages []int) map[uint64]bool {
	unapproved := map[uint64]bool{}
	requests := map[uint64]uint64{} // the calls, by the id of their approval
	for _, pos := range messages {
		for i, p := range s.partsOf(s.s.JSON(pos)) {
			a := s.msg.Approval(i)
			switch {
			case a.ID == 0:
			case p.Open: // a UIMessage has the request and the response in one part
				unapproved[a.Call] = a.Denied
			case a.Call != 0:
				requests[a.ID], unapproved[a.Call] = a.Call, true
			default:
				unapproved[requests[a.ID]] = a.Denied
			}
		}
	}
	return unapproved
}

// moveStandIns puts each stand-in after the real results of its step, since a result without an id
// belongs to the first open call. The marks must be final.
func (s *repairer) moveStandIns() {
	for _, step := range s.openSteps {
		if step.standIns.lo == step.standIns.hi {
			continue
		}
		messages := s.openMessages[step.from:step.to]
		standIns := s.standIns[step.standIns.lo:step.standIns.hi]
		last := s.lastServed(messages)
		abandoned := s.endOfAbandonedCalls(messages, standIns)
		for i := range standIns {
			switch v := &standIns[i]; {
			case v.InCall:
			case v.of <= abandoned:
				v.after = abandoned
			default:
				v.after = last
			}
		}
	}
}

// endOfAbandonedCalls returns the last call of a step's first reply, if all its calls have stand-ins and the
// text of another reply follows, as after the purge of a result in a tool loop. Otherwise it returns -1.
func (s *repairer) endOfAbandonedCalls(messages []int, standIns []standIn) int {
	end := -1
	for _, pos := range messages {
		if s.s.Flags(pos)&ring.FlagToolResult != 0 {
			return -1
		}
		if end >= 0 && s.tells(pos) {
			return end
		}
		for _, p := range s.partsOf(s.s.JSON(pos)) {
			if kindOf(&p) != ring.PartCall {
				continue
			}
			if len(standIns) == 0 || standIns[0].of != pos {
				return -1 // a real result follows the other reply
			}
			end = pos
			standIns = standIns[1:]
		}
	}
	return -1
}

// lastServed returns the last call or result that stays of a step, with its late results.
func (s *repairer) lastServed(messages []int) (last int) {
	if late := s.movesTo(messages); len(late) > 0 {
		return late[len(late)-1].pos
	}
	for _, pos := range messages {
		// Without the result between them, the items of the next reply belong to this step. They follow it.
		isOtherItem := s.s.Flags(pos)&(ring.FlagItem|ring.FlagToolCall|ring.FlagToolResult) == ring.FlagItem
		if !isOtherItem && !s.isEmptied(pos) {
			last = pos
		}
	}
	return last
}

// isEmptied reports whether the marks leave nothing of the message at pos.
func (s *repairer) isEmptied(pos int) bool {
	i, marked := slices.BinarySearchFunc(s.marks, pos, func(m mark, pos int) int { return m.pos - pos })
	return marked && s.marks[i].from == s.marks[i].to
}
