package selector

import "github.com/fastpaca/context-store/ring"

// Tool steps are most of an agent's tokens, and matter least once the model has replied. So the
// dialogue outlasts them: before every tail stand the questions and final replies of the earlier
// exchanges, newest first, as far as an allowance goes. They follow from the start of the tail and
// that allowance alone, and so change only when the cut moves.

const (
	// sharePercent is the dialogue's share of the ceiling. It is at most half of what a cut aims for.
	sharePercent = 30
	// dialogueDistance is how many messages before a tail are searched for the dialogue. It is
	// enough for 1,000 steps with reasoning and four parallel calls each.
	dialogueDistance = searchMax
	// limitSteps is the number of steps in which the dialogue leaves within the limit of last_n. If
	// each exchange left by itself, no prompt cache would hold.
	limitSteps = 4
)

// outlined is a run of messages that stays before the tail. If thin is set it is one reply, and is
// served without the tool steps inside it.
type outlined struct {
	stretch
	thin bool
	size uint64 // its tokens, once exchangeAt has measured them; else 0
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

// exchange is the dialogue of one exchange.
type exchange struct {
	opening outlined // the question, or all of an exchange without tool steps
	reply   outlined // the final reply after tool steps; may be empty
	end     int
	volume
}

func (e exchange) tokens() uint64 { return e.opening.size + e.reply.size }

// shifted returns e at other positions.
func (e exchange) shifted(by int) exchange {
	e.opening.stretch = stretch{e.opening.lo + by, e.opening.hi + by}
	e.reply.stretch = stretch{e.reply.lo + by, e.reply.hi + by}
	e.end += by
	return e
}

// volume is how much of the reach (ring.ReachMessages) some dialogue uses up.
type volume struct{ messages, bytes int }

func (v *volume) add(more volume) {
	v.messages += more.messages
	v.bytes += more.bytes
}

func (v volume) endsReach() bool {
	return v.messages >= ring.ReachMessages || v.bytes >= ring.ReachBytes
}

// share returns the tokens that the dialogue may take from tool steps.
func (s *reader) share(ceiling uint64) uint64 {
	aim := ceiling - min(s.grid(ceiling), ceiling)
	return min(percentOf(ceiling, sharePercent), aim/2)
}

// addDialogue adds the dialogue before the question at end to s.before, up to allowance tokens.
func (s *cutter) addDialogue(c *candidate, end int, allowance uint64) {
	q := &s.search
	oldest := s.dialogueReach(c.start)
	var seen volume
	for i := s.exchangeEndingAt(end); !seen.endsReach() && s.hasExchange(i); i++ {
		e := &s.exchanges[i]
		if s.s.Place(e.opening.lo) < oldest || s.isBeyondLimit(e) {
			return
		}
		seen.add(e.volume)
		if e.tokens() > q.share {
			continue // a paste must not displace the task before it
		}
		if c.dialogue+e.tokens() > allowance {
			c.next = e.tokens()
			return
		}
		c.dialogue += e.tokens()
		if e.end == q.user {
			continue // addPrevious adds it, at any size
		}
		if e.reply.lo < e.reply.hi {
			s.before = append(s.before, e.reply)
		}
		s.before = append(s.before, e.opening)
	}
}

// dialogueReach returns the oldest place of the dialogue before a tail that begins at start.
func (s *reader) dialogueReach(start int) uint64 {
	place := s.s.Place(s.s.Down(min(start, s.s.Len()-1)))
	return s.s.Edits.Back(place, dialogueDistance)
}

// exchangeEndingAt returns the index in s.exchanges of the exchange before the question at end.
func (s *cutter) exchangeEndingAt(end int) int {
	i := 0
	for s.hasExchange(i) && s.exchanges[i].end > end {
		i++
	}
	return i
}

// hasExchange reports whether s.exchanges[i] exists, and finds it if it is the next one.
func (s *cutter) hasExchange(i int) bool {
	if i < len(s.exchanges) {
		return true
	}
	end := s.search.user
	if i > 0 {
		end = s.exchanges[i-1].opening.lo
	}
	e, ok := s.exchangeBefore(end)
	if ok {
		s.exchanges = append(s.exchanges, e)
	}
	return ok
}

// exchangeBefore returns the exchange before the question at end. The memo spares later reads the
// walk over its steps.
func (s *cutter) exchangeBefore(end int) (e exchange, ok bool) {
	lo, inLog := s.search.lo, len(s.s.Head)
	var key memoKey
	if s.opt.Memo != nil && end > inLog && len(s.recounts)+len(s.s.Holes) == 0 {
		key = memoKey{of: memoExchange, seq: s.s.At(end)}
		if known := s.opt.Memo.get(key); known != nil && end+known.exchange.opening.lo >= max(lo, inLog) {
			return known.exchange.shifted(end), true
		}
	}
	question := s.userBefore(end, lo, searchMax)
	if question < 0 {
		return e, false
	}
	e = s.exchangeAt(question, end)
	// A reply that stays with its tool results may be shortened in one read, and cleared in the next.
	sizeVaries := s.opt.Reduces() && e.reply.lo < e.reply.hi && !e.reply.thin && s.mayHaveResults(e.reply.hi-1)
	if key.seq > 0 && question >= inLog && !sizeVaries {
		s.opt.Memo.put(key, key.seq, memoEntry{exchange: new(e.shifted(-end))})
	}
	return e, true
}

// exchangeAt returns the dialogue of the messages [question, end).
func (s *cutter) exchangeAt(question, end int) exchange {
	e := exchange{opening: outlined{stretch: stretch{question, end}}, end: end}
	if s.hasSteps(question, end) {
		e.opening.hi = question + 1
		e.reply, _ = s.finalReply(question+1, end)
	}
	if !e.reply.thin {
		s.reduceOld(e.reply.lo, e.reply.hi)
	}
	for _, k := range [...]*outlined{&e.opening, &e.reply} {
		k.size = s.sizeOf(*k)
		for pos := s.s.Up(k.lo); pos < k.hi; pos = s.s.Up(pos + 1) {
			e.add(volume{messages: 1, bytes: s.s.Size(pos)})
		}
	}
	return e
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

// pastLimit returns by how many messages the conversation exceeds the limit of last_n.
func (s *reader) pastLimit() int {
	if s.opt.Limit == 0 || s.opt.SkipsParts {
		return 0
	}
	return max(s.s.Edits.Count(s.opt.Origin, s.s.Last)-s.opt.Limit, 0)
}

// limitFloor returns the position before which the limit of last_n may remove messages until this
// result changes, and the first position that was appended since it last did. Both are 0 below the limit.
func (s *reader) limitFloor() (floor, since int) {
	past := s.pastLimit()
	if past == 0 {
		return 0, 0
	}
	step := max(s.opt.Limit/limitSteps, 1)
	newer := (past - 1) % step
	return s.s.Newest(s.opt.Limit - step + newer), s.s.Newest(newer)
}

// isBeyondLimit reports whether last_n is about to remove an exchange. It keeps the question of
// tool steps as long as the last of them.
func (s *cutter) isBeyondLimit(e *exchange) bool {
	floor := s.search.floor
	if e.opening.lo >= floor {
		return false
	}
	return e.opening.hi == e.end || s.newestStep(e.opening.hi, e.end) < floor
}

// isAmongTools reports whether a cut at pos has tool steps after it, or within reach before it.
// Otherwise all is dialogue, and the window is simply the newest exchanges.
func (s *cutter) isAmongTools(pos int) bool {
	tool := s.search.newestTool
	return tool >= pos || tool >= 0 && tool >= s.toolsFrom(pos)
}

// toolsFrom returns the first position whose tool step counts for a cut at pos.
func (s *cutter) toolsFrom(pos int) int {
	lo := s.search.lo
	if s.opt.SkipsParts || s.pastLimit() > 0 { // the policy removes older steps between two cuts
		return max(s.userBefore(pos, lo, searchMax), lo)
	}
	return max(s.after(s.toolReach(pos)-1), lo)
}
