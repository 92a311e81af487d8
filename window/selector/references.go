package selector

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
)

// Some messages need others, beyond a result and its call (message.Ties):
//
//   - A program, the calls that it makes and its output are one step.
//   - A change of tools stays before the cut, since later calls need it.
//   - An item of OpenAI Responses with an id needs its reasoning, and that the item after it.
//
// Where one end is gone all the same, rendering removes the reference to it.

// toolChangesMax bounds the changes of tools that stay before a cut.
const toolChangesMax = 256

// callerOf returns the program of another message that the message at pos belongs to, 0 for none.
func (s *Selection) callerOf(pos int) uint64 {
	json := s.s.JSON(pos)
	if !message.MayNameProgram(json) {
		return 0
	}
	for i := range s.partsOf(json) {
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

// findToolChanges fills s.toolChanges with those that a cut before position step may pass, the
// newest first and as far as they fit into room. It returns their tokens. The window from step on
// has at most ceiling tokens.
func (s *Selection) findToolChanges(step int, ceiling, room uint64) (tokens uint64) {
	s.toolChanges = s.toolChanges[:0]
	if s.opt.Sliding { // each would leave unnoticed, and so invalidate signed thinking
		return 0
	}
	lo := s.suffix(s.fixed, s.s.Len(), ceiling)
	reach := s.toolReach(lo)
	if reach < s.s.From {
		lo = s.fixed
	} else {
		lo = max(s.s.Pos(reach), s.fixed)
	}
	for pos := s.nextSystem(lo, step); pos < step; pos = s.nextSystem(pos+1, step) {
		json := s.s.JSON(pos)
		if s.s.Place(pos) >= reach && bytes.Contains(json, []byte("tool")) && s.read(json) && s.msg.ChangesTools() {
			s.toolChanges = append(s.toolChanges, pos)
		}
	}
	slices.Reverse(s.toolChanges)
	for i, pos := range s.toolChanges {
		size := s.sum(pos, pos+1)
		if tokens+size > room || i == toolChangesMax {
			s.toolChanges = s.toolChanges[:i]
			s.changed = s.s.Len() // it is missing only while the newest step is so large
			break
		}
		tokens += size
	}
	return tokens
}

// toolReach returns the first place whose change of tools stays before a tail that begins at start.
func (s *Selection) toolReach(start int) uint64 {
	return s.s.Edits.Back(max(s.s.Place(s.s.Down(min(start, s.s.Len()-1))), 1)-1, OutlineReach)
}

// toolChangesBefore returns those of s.toolChanges that stay before a tail that begins at start.
func (s *Selection) toolChangesBefore(start int) []int {
	list := s.toolChanges
	for len(list) > 0 && list[0] >= start {
		list = list[1:]
	}
	if len(list) == 0 {
		return nil
	}
	reach := s.toolReach(start)
	for len(list) > 0 && s.s.Place(list[len(list)-1]) < reach {
		list = list[:len(list)-1]
	}
	return list
}

// nextSystem returns the first position in [lo, hi) with a system message, hi if there is none.
func (s *Selection) nextSystem(lo, hi int) int {
	for lo = s.s.Up(lo); lo < hi; lo = s.s.Up(lo + 1) {
		if lo >= len(s.s.Head) && s.s.At(lo) == s.s.Seq(lo) {
			end := s.s.Run(lo, hi)
			seq, ok := s.s.Tail.NextOther(s.s.Seq(lo), s.s.Seq(end)-1, ring.FlagSystem, 0)
			if !ok {
				lo = end - 1
				continue
			}
			lo = s.s.Pos(seq)
		}
		if !s.s.Hole(lo) && s.s.Flags(lo)&ring.FlagSystem != 0 {
			return lo
		}
	}
	return hi
}

// removedBefore reports whether the message right before the one at pos was deleted or purged.
func (s *Selection) removedBefore(pos int) bool {
	place := s.s.Place(pos)
	if s.s.Edits == nil || place <= 1 {
		return false
	}
	// A message that has replaced an older one leaves its own place empty too.
	_, standsElsewhere := s.s.Edits.Place(place - 1)
	return s.s.Edits.Shown(place-1) == 0 && !standsElsewhere
}

// mendItems marks the items of Responses that have lost a neighbor, to an edit, a policy or
// s.marks: reasoning goes without the item that followed it, and the items after missing reasoning
// lose their ids. It reports whether it has added marks.
func (s *Selection) mendItems() bool {
	marks := s.marks
	anywhere := s.s.Edits != nil || slices.ContainsFunc(marks, func(m mark) bool { return m.from == m.to })
	summary := s.fixed > s.lead // it may end between two items
	inHead := s.opt.Trimmed || summary
	if !s.opt.Rendered || !s.hasItems || !anywhere && !inHead {
		return false
	}
	thoughts := s.thoughts[:0] // the reasoning right before the message at hand
	bare := summary
	interrupt := func() {
		for _, pos := range thoughts {
			// Servers other than OpenAI's have no such ids, and no such rule.
			if bytes.Contains(s.s.JSON(pos), []byte(`"rs_`)) {
				s.marks = append(s.marks, mark{pos: pos, tools: true})
			}
		}
		thoughts, bare = thoughts[:0], true
	}
	for _, k := range s.kept {
		for pos := s.s.Up(max(k.lo, s.fixed)); pos < k.hi; pos = s.s.Up(pos + 1) {
			if !anywhere && !bare && pos > len(s.s.Head) {
				break // policies and summaries leave gaps only in the head
			}
			if s.s.Hole(pos) {
				continue
			}
			flags := s.facts(pos)
			matters := flags&ring.FlagItem != 0 || len(thoughts) > 0
			if matters && (s.removedBefore(pos) || inHead && s.gapAfter(pos-1)) {
				interrupt()
			}
			i, marked := slices.BinarySearchFunc(marks, pos, func(m mark, pos int) int { return m.pos - pos })
			switch {
			case marked && marks[i].from == marks[i].to:
				if flags&ring.FlagThought != 0 || len(thoughts) > 0 {
					interrupt()
				}
			case flags&ring.FlagItem == 0:
				thoughts, bare = thoughts[:0], false
			case flags&ring.FlagThought != 0:
				thoughts, bare = append(thoughts, pos), false
			default:
				thoughts = thoughts[:0]
				if bare && s.hasOptionalID(pos) {
					s.marks = append(s.marks, mark{pos: pos, bare: true})
				}
			}
		}
	}
	s.thoughts = thoughts
	return len(s.marks) > len(marks)
}

// hasOptionalID reports whether the item at pos is a reply or a call with an id that nothing but
// its reasoning depends on.
func (s *Selection) hasOptionalID(pos int) bool {
	json := s.s.JSON(pos)
	if !bytes.Contains(json, []byte(`"id"`)) || !s.read(json) || s.msg.Shape != message.Responses || s.msg.Has(message.KindReasoning) {
		return false
	}
	hasCallID := bytes.Contains(json, []byte(`"call_id"`)) || bytes.Contains(json, []byte(`"callId"`))
	return s.msg.Has(message.KindText) || s.msg.Has(message.KindCallResult) || s.msg.Has(message.KindCall) && hasCallID
}
