package turn

import "slices"

// Another text proves nothing, since a client may change a message at any time. So an unknown message
// that stands where an unpaired purged one stood counts as its copy, although it may be new. Positions
// count whole questions and whole answers, because clients hide or join tool steps. They count from both
// ends of a span, because clients delete exchanges.

// span is what lies between two pairs. At the start and at the end, a pair is outside both lists.
type span struct {
	older, newer pair
	endsAlike    bool // positions also count from its newer end
	isUnpaired   bool // the request has no pair at all
}

// position is what the walks have found for a sent message.
type position struct {
	placed bool
	purged uint64 // the last place of a stored part whose purged text it may hold
	// lacksHash says that a copy there may have no purged hash, although the client has changed no text:
	// that part is forgotten, or has several messages to join.
	lacksHash bool
}

func (s *sweep) contents(g span) ([]entry, []slot) {
	return s.resent[g.older.sent+1 : g.newer.sent], s.slots[g.older.slot+1 : g.newer.slot]
}

// judgeSpan drops the copies among the messages of a span.
func (s *sweep) judgeSpan(g span) {
	sent, slots := s.contents(g)
	live, forgotten := map[uint64]bool{}, 0
	for _, each := range slots {
		live[each.hash] = live[each.hash] || !each.purged
		if each.isForgotten() {
			forgotten++
		}
	}
	if forgotten > 0 {
		s.judgeBlanks(g)
	}
	found := s.findPositions(g)
	placedForgotten := 0
	for k, e := range sent {
		// The text of another message is no changed copy. But a forgotten one may have had that text too.
		opensWithLive := e.at == 1 && live[e.hash]
		isKnown := s.known[e.hash] && !s.purged[e.hash] && (forgotten == 0 || opensWithLive)
		// The user has said "yes" again, and the stored one has retrieved text.
		isRepeated := g.older.sent >= 0 && len(sent) == 1 && found[k].placed && e.asks() && s.endsInAnswer(g)
		isPlaced := found[k].placed && !g.isUnpaired
		mayBeSummary := e.at == 1 && !e.reply
		switch {
		case found[k].purged > 0 && !isKnown:
			s.drop(e, found[k].purged)
			placedForgotten++
		case s.purged[e.hash] && !live[e.hash] && !isRepeated:
			s.drop(e, 0)
		case !isPlaced && !s.known[e.hash] && !mayBeSummary:
			s.strays = append(s.strays, e)
		}
	}
	s.unplaced += max(forgotten-placedForgotten, 0)
}

// endsInAnswer reports whether the pair after a span is a reply or a step.
func (s *sweep) endsInAnswer(g span) bool {
	return g.newer.slot < len(s.slots) && !s.resent[g.newer.sent].asks()
}

// findPositions returns the position of each sent message of a span.
func (s *sweep) findPositions(g span) []position {
	sent, _ := s.contents(g)
	found := make([]position, len(sent))
	if g.endsAlike {
		s.walk(g, found, true)
	}
	if g.older.sent >= 0 {
		s.walk(g, found, false)
	}
	// A request may begin anywhere, as with a summary. So its start counts only if it has a reply
	// there that nothing else explains.
	isUnexplained := func(e entry) bool { return e.reply && !s.known[e.hash] && !s.purged[e.hash] }
	if g.older.sent < 0 && !g.isUnpaired && slices.ContainsFunc(sent, isUnexplained) {
		fromStart := make([]position, len(sent))
		s.walk(g, fromStart, false)
		for k, p := range fromStart {
			if p.lacksHash && found[k].purged == 0 {
				found[k].purged = p.purged
			}
		}
	}
	if s.endsWithLiveQuestion(g) {
		found[len(sent)-1] = position{placed: true}
	}
	return found
}

// endsWithLiveQuestion reports whether the last message of a span is the live question of the answer
// after it, as when the stored one has retrieved text.
func (s *sweep) endsWithLiveQuestion(g span) bool {
	sent, slots := s.contents(g)
	if len(sent) == 0 || !sent[len(sent)-1].asks() || !s.endsInAnswer(g) {
		return false
	}
	question := len(slots) - 1
	for question >= 0 && !slots[question].asks() && !slots[question].isForgotten() {
		question--
	}
	if question < 0 || slots[question].purged {
		return false
	}
	// A client that lacks a live reply may have deleted that and the question, and kept a purged one.
	hasReply := slices.ContainsFunc(sent, func(e entry) bool { return e.reply })
	hasLiveReply := slices.ContainsFunc(slots[:question], func(each slot) bool { return each.reply && !each.purged })
	return hasReply || !hasLiveReply
}

// part is a question, or all replies and steps between two questions, as indexes into a list.
type part struct {
	from, end int
	asks      bool
	forgotten int // counts its forgotten messages
}

func partsOf[T interface{ asks() bool }](messages []T, backwards bool) (parts []part) {
	for i, m := range messages {
		continuesAnswer := i > 0 && !m.asks() && !messages[i-1].asks()
		if continuesAnswer {
			parts[len(parts)-1].end++
			continue
		}
		parts = append(parts, part{from: i, end: i + 1, asks: m.asks()})
	}
	if backwards {
		slices.Reverse(parts)
	}
	return parts
}

// storedParts is partsOf for slots.
func storedParts(slots []slot, backwards bool) []part {
	parts := partsOf(slots, backwards)
	for n, p := range parts {
		for _, each := range slots[p.from:p.end] {
			if each.isForgotten() {
				parts[n].forgotten++
			}
		}
	}
	return parts
}

// walk gives each part of the sent messages of a span the next stored part of its kind.
func (s *sweep) walk(g span, found []position, backwards bool) {
	sent, slots := s.contents(g)
	own, stored := partsOf(sent, backwards), storedParts(slots, backwards)
	lastQuestion := s.sent.get(s.sent.firstQuestion(0))
	inAnswer := backwards && s.endsInAnswer(g) // the client may hide the steps of that
	for len(stored) > 0 && len(own) > 0 {
		p := own[0]
		// In a tool loop, the request's last question is history too. It stands for the newest one.
		if sent[p.from].at == lastQuestion.at && !backwards && stored[len(stored)-1].asks {
			stored = stored[len(stored)-1:]
		}
		here := slots[stored[0].from:stored[0].end]
		// A forgotten message may be a question, or belong to the answer around it.
		fitsAll := stored[0].forgotten > 0
		isOmitted := p.asks != stored[0].asks && !fitsAll
		// The first message is a summary or a preamble, unless it stands exactly where a question stood.
		isOpening := g.older.sent < 0 && p.from == 0 && p.asks && !fitsAll
		hasMoved := s.Shortened || isOmitted && !inAnswer || len(sent) > 1 && sent[1].asks()
		if isOpening && hasMoved {
			return
		}
		inAnswer = false
		if isOmitted {
			stored = stored[1:]
			continue
		}
		var gone map[kind]bool
		if !fitsAll {
			gone = purgedKinds(here)
		}
		// A request that shares nothing, and has another reply than a live one, is of another thread.
		if g.isUnpaired && !p.asks && !fitsAll && len(gone) == 0 {
			return
		}
		for k := p.from; k < p.end; k++ {
			found[k].placed = true
			if fitsAll || gone[kindOf(sent[k].Print)] {
				found[k].purged = here[len(here)-1].place
				found[k].lacksHash = fitsAll || len(here) > 1
			}
		}
		own = own[1:]
		if !fitsAll || !stored[0].shrink(slots, backwards, p.asks) {
			stored = stored[1:]
		}
	}
}

// kind tells questions, replies, calls and results apart.
type kind struct{ reply, step bool }

func kindOf(p Print) kind { return kind{p.reply, p.step} }

// purgedKinds returns the kinds of messages that may hold a text which was purged among some slots.
func purgedKinds(slots []slot) map[kind]bool {
	kinds := map[kind]bool{}
	for _, s := range slots {
		if !s.purged {
			continue
		}
		kinds[kindOf(s.Print)] = true
		if s.reply { // a chat UI shows the text beside a call
			kinds[kind{reply: true}] = true
		}
	}
	return kinds
}

// shrink takes from a part with forgotten messages, which may be several parts, the least that one
// sent part stands for. It reports whether anything is left.
func (p *part) shrink(slots []slot, backwards, asks bool) bool {
	for taken := false; !taken && p.from < p.end; {
		next := p.from
		if backwards {
			p.end--
			next = p.end
		} else {
			p.from++
		}
		if slots[next].isForgotten() {
			p.forgotten--
		}
		// An answer does not end with a step, nor with the text before a call.
		precedesStep := next+1 < len(slots) && slots[next+1].step
		goesOn := asks || !backwards && (slots[next].step || precedesStep)
		taken = slots[next].isForgotten() || !goesOn
	}
	return p.from < p.end
}
