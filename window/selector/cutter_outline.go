package selector

import (
	"bytes"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
)

// Tool steps are most of an agent's tokens, and matter least once the model has replied. So an
// earlier exchange first loses its steps, and its outline stays: the question and the final reply.
// Without it, the window after a long tool loop could be just "Yes, order them."

// pinReach is how many messages from the start are searched for those that keep_first pins.
const pinReach = 2000

// outlined is a run of messages that stays before the tail. If thin is set it is one reply, and is
// served without the tool steps inside it.
type outlined struct {
	stretch
	thin bool
	size uint64 // its tokens, once outline has measured them; else 0
}

func (s *cutter) sizeOf(k outlined) uint64 {
	if k.size > 0 {
		return k.size
	}
	if k.thin {
		return uint64(s.s.Tokens(k.lo)) - s.thinned(k.lo).less
	}
	return s.sum(k.lo, k.hi)
}

// inEarlierExchange returns the candidate of a line at a position up to the newest user message.
func (s *cutter) inEarlierExchange(at int) cut {
	q := &s.search
	start := s.s.Up(at)
	if start < q.user && !s.begins(start) {
		// An exchange whose question a summary covers continues after that summary.
		question := s.userBefore(start, q.lo, searchMax)
		if (question >= 0 || s.s.Summary > 0) && s.hasSteps(max(question, q.lo), q.user) {
			start = s.nextStep(start, max(question+1, q.lo), q.user)
		} else {
			start = s.nextUser(start, q.user)
		}
	}
	s.before = s.before[:0]
	if s.irrelevant(start) {
		return cut{-1, start}
	}
	if s.opt.Sliding { // older outlines would leave one by one, and each would cost the cache
		return s.outline(start, 0)
	}
	return s.outline(start, q.reserve)
}

// outline fills s.before for a tail that begins at start. The outline of the exchange that the cut
// has just passed always stays if that had tool steps. Older exchanges may take reserve tokens.
// A conversation without tool steps keeps nothing before its tail.
func (s *cutter) outline(start int, reserve uint64) cut {
	s.before = s.before[:0]
	reach := s.s.Reach(s.s.Place(start))
	// The memo holds if the outlines follow from the log alone, wherever the window begins.
	inLog := start >= len(s.s.Head) && s.s.From <= max(reach, s.opt.Origin)
	if s.opt.Memo == nil || !inLog || s.search.lo != s.fixed || s.opt.Reduces() || len(s.recounts) > 0 {
		s.outlineAnew(start, reserve, reach)
		return cut{-1, start}
	}
	key := memoKey{of: memoOutline, seq: s.s.At(start), setting: reserve}
	if e := s.opt.Memo.get(key); e != nil && start+e.lowest >= max(len(s.s.Head), s.fixed) {
		s.before = appendShifted(s.before, e.outlines, start)
		return cut{-1, start}
	}
	lowest := s.outlineAnew(start, reserve, reach)
	if lowest >= len(s.s.Head) {
		s.opt.Memo.put(key, key.seq, memoEntry{lowest: lowest - start, outlines: appendShifted(nil, s.before, -start)})
	}
	return cut{-1, start}
}

func appendShifted(dst, list []outlined, by int) []outlined {
	for _, k := range list {
		k.lo += by
		k.hi += by
		dst = append(dst, k)
	}
	return dst
}

// outlineAnew is outline without the memo. Older exchanges count from the place reach on. It
// returns the oldest question that the result depends on, -1 if the nearest one was not found.
func (s *cutter) outlineAnew(start int, reserve, reach uint64) (lowest int) {
	q := &s.search
	end, used, steps := start, uint64(0), false
	lowest = -1
	if !s.begins(start) {
		end = s.userBefore(start, q.lo, searchMax)
		if end < 0 {
			return -1
		}
		lowest = end
		s.before, steps = append(s.before, outlined{stretch: stretch{end, end + 1}}), true
	}
	for steps && reserve > 0 || !steps && (used <= reserve/2 || end == start) {
		limit := ring.ReachMessages
		if end == start {
			limit = searchMax
		}
		question := s.userBefore(end, q.lo, limit)
		if question < 0 || end != start && s.s.Place(question) < reach {
			break
		}
		lowest = question
		count, had := len(s.before), s.outlineExchange(question, end)
		for i := count; i < len(s.before); i++ {
			k := &s.before[i]
			if end != start || !had {
				k.size = s.sizeOf(*k)
				used += k.size
			}
		}
		if used > reserve {
			s.before = s.before[:count]
			break
		}
		end, steps = question, steps || had
	}
	if !steps {
		s.before = s.before[:0]
	}
	return lowest
}

// outlineExchange adds the outline of the exchange [question, end) to s.before, which is all of it
// if it has no tool steps. It reports whether it has some.
func (s *cutter) outlineExchange(question, end int) (steps bool) {
	if !s.hasSteps(question, end) {
		s.before = append(s.before, outlined{stretch: stretch{question, end}})
		return false
	}
	s.before = append(s.before, outlined{stretch: stretch{question, question + 1}})
	if reply, ok := s.finalReply(question+1, end); ok {
		s.before = append(s.before, reply)
	}
	return true
}

// finalReply returns the reply that ends the messages [lo, end) of an exchange, if there is one.
func (s *cutter) finalReply(lo, end int) (_ outlined, ok bool) {
	last := s.s.Down(end - 1)
	// An application may put a system message before the next question.
	for last >= lo && (s.gone(last) || s.s.Flags(last)&ring.FlagSystem != 0) {
		last = s.s.Down(last - 1)
	}
	if last < lo {
		return outlined{}, false
	}
	if flags, parts := s.look(last); flags&(ring.FlagFollows|ring.FlagThought) != 0 || answers(parts) || waits(parts) {
		return outlined{}, false // the user went on before the model replied
	}
	reply := last // a plain message after a result begins a step
	before := s.s.Down(last - 1)
	if before >= lo && (s.facts(last)&odd != 0 || s.s.Hole(before) || s.facts(before)&(odd&^ring.FlagItem) != ring.FlagToolResult) {
		reply = s.newestStep(lo, last+1)
	}
	holdsSteps := s.holdsSteps(last)
	thin := reply == last && holdsSteps && s.thinned(last).less > 0
	if holdsSteps && s.thinned(last).unfinished && !thin {
		return outlined{}, false // the run was stopped, or has reached its limit of steps
	}
	return outlined{stretch: stretch{reply, last + 1}, thin: thin}, true
}

// firstStep returns the end of the first step after the user message, if it has to stay and has at
// most room tokens, else 0. Without interleaved thinking Claude thinks in that step only, and
// rejects a running turn that does not begin with the thinking.
func (s *cutter) firstStep(user, step int, room uint64) int {
	first := s.s.Up(user + 1)
	if user < 0 || first >= step || s.s.Hole(first) || s.gapAfter(user) {
		return 0
	}
	if s.s.Place(first) < s.opt.Origin {
		return 0 // a summary covers it, so the tally will not keep it
	}
	if s.s.Flags(first)&ring.FlagRead != 0 && len(s.s.AuxOn(first)) == 0 && s.facts(first)&ring.FlagThought == 0 {
		return 0 // one part, and no reasoning
	}
	signed := func(json []byte) bool { return hasSignature(json) && s.read(json) && s.msg.Has(message.KindReasoning) }
	if !s.ask(first, memoSignedReasoning, signed) {
		return 0
	}
	end := s.nextStep(first+1, first, step)
	for pos := first; pos < min(end, len(s.s.Head)); pos++ {
		if s.gapAfter(pos) { // the tally has copied this much
			end = pos + 1
		}
	}
	s.reduceOld(first, end)
	if s.sum(first, end) > room {
		return 0
	}
	return end
}

// hasSignature reports whether the reasoning of a message, if it has any, is signed or redacted.
func hasSignature(json []byte) bool {
	return bytes.Contains(json, []byte(`"signature"`)) || bytes.Contains(json, []byte(`redacted`))
}

// findPins fills s.pins with the user messages that keep_first pins, as many as fit into room, and
// returns the tokens of those that are neither the newest user message nor in the newest step.
func (s *cutter) findPins(user, step int, room uint64) (tokens uint64) {
	s.pins = s.pins[:0]
	for pos, left := s.s.Up(s.fixed), pinReach; pos < step && left > 0 && len(s.pins) < int(s.opt.First); pos, left = s.s.Up(pos+1), left-1 {
		if pos == user {
			break
		}
		if !s.begins(pos) {
			continue
		}
		size := s.sum(pos, pos+1)
		if tokens+size > room {
			s.noteChange(s.s.Len()) // it is missing only while the newest step is so large
			break
		}
		s.pins, tokens = append(s.pins, pos), tokens+size
	}
	s.pins = append(s.pins, 0, 0)[:len(s.pins)] // room for keepMerged
	return tokens
}
