package turn

import "slices"

// The last stage of Match is a diff of both lists before the point where they part, from the newest
// message to the oldest. Equal messages pair up, and each gap between two pairs is judged by what it holds.

// review sets History and the fields for prompts.
func (m *matcher) review(at point) {
	// The gap ends before these: a position in the request, and a place.
	sentEnd := uint64(m.First) + 1
	_, placeEnd := m.placesAfter(at.j)
	placeEnd++
	m.worsen(Differs, m.compacted || m.leavesAnswerAfterPurge(at))
	// Bounded: each round passes at least one sent message.
	for {
		next := m.nextPair(at)
		sent, stored := m.sent.get(next.i), m.stored.get(next.j)
		skipsSent := sent.at+1 < sentEnd
		skipsStored := next.j > at.j && sent.at > 0
		if skipsSent || skipsStored {
			m.judge(gap{at, next, sent.at + 1, sentEnd, stored.at + 1, placeEnd})
		}
		if sent.at == 0 {
			m.worsen(Omits, m.stored.has(at.j))
			m.worsen(Differs, m.startsOver(at.j))
			m.findOmittedPrompts(at.j)
			return
		}
		m.worsen(Differs, sent.arguments != stored.arguments)
		at = point{next.i + 1, next.j + 1}
		// Reading the next entries has added the reasoning before these two.
		m.sent.has(at.i)
		m.stored.has(at.j)
		lacksReasoning := m.stored.list[next.j].sealed && !m.sent.list[next.i].sealed
		m.worsen(Omits, lacksReasoning || sent.joined)
		sentEnd, placeEnd = sent.at, stored.at
	}
}

// startsOver reports whether the stored entries from j on are only earlier attempts at the question
// after them. A regeneration of the first reply quotes nothing, so it was stored as a new turn.
func (m *matcher) startsOver(j int) bool {
	question := m.stored.get(j - 1)
	attempts := 0
	for ; m.stored.has(j); j++ {
		switch e := m.stored.list[j]; {
		case e.reply || e.step:
		case e.hash == question.hash:
			attempts++
		default:
			return false
		}
	}
	return attempts > 0
}

// nextPair returns the nearest pair of equal messages from a point backwards, or the start of both
// lists.
func (m *matcher) nextPair(at point) point {
	// The copy of a purged "OK" equals a live one.
	for m.sent.has(at.i) && m.isRemoved(m.sent.list[at.i]) {
		at.i++
	}
	if !m.sent.has(at.i) || m.equal(at) {
		return at
	}
	best := point{m.sent.count(), m.stored.count()}
	distance := func(p point) int { return p.i - at.i + p.j - at.j }
	for i := at.i; m.sent.has(i) && i-at.i < distance(best); i++ {
		places := m.stored.with(m.sent.list[i].hash)
		k, _ := slices.BinarySearch(places, at.j)
		if k < len(places) && !m.isRemoved(m.sent.list[i]) && distance(point{i, places[k]}) < distance(best) {
			best = point{i, places[k]}
		}
	}
	return best
}

// gap is what lies between two pairs.
type gap struct {
	newer, older        point  // it has the entries from newer on, and before older
	sentFrom, sentEnd   uint64 // its positions in the request, with those of blank messages
	placeFrom, placeEnd uint64
}

// isRemoved reports whether a sent message is in Purged.
func (m *matcher) isRemoved(e entry) bool {
	_, found := slices.BinarySearch(m.Purged, e.index())
	return found
}

// judge decides whether the client has changed the messages of a gap.
func (m *matcher) judge(g gap) {
	sent := m.sent.list[g.newer.i:g.older.i]
	sentHashes := map[uint64]bool{}
	for _, e := range sent {
		sentHashes[e.hash] = true
	}

	var slots []slot                          // live and purged, oldest first
	stale := map[uint64]bool{}                // deleted or replaced through the API
	var steps, replies, questions, purged int // the first three count what the client lacks
	prompts := map[uint64]bool{}              // the texts of the system messages, also of stale ones
	for place := max(g.placeFrom, g.placeEnd-min(g.placeEnd, MaxCompared)); place < g.placeEnd; place++ {
		former, isPurged := m.log.Former(place)
		if isPurged {
			slots = append(slots, slot{Print: former, place: place, purged: true})
			purged++
			continue
		}
		stale[former.hash] = true
		prompts[former.arguments] = true
		if m.log.Down(place) != place {
			continue
		}
		shown := m.log.Shown(place)
		if shown.hash == 0 {
			prompts[shown.arguments] = true
			continue
		}
		slots = append(slots, slot{Print: shown, place: place})
		switch {
		case sentHashes[former.hash]:
		case shown.step, shown.reply && m.sent.get(g.newer.i-1).joined:
			steps++
		case shown.reply:
			replies++
		default:
			questions++
		}
	}

	// A joined reply after a question also stands for the earlier replies of its answer.
	precedesJoined := len(sent) > 0 && sent[0].asks() && g.newer.i > 0 && m.sent.list[g.newer.i-1].joined
	for precedesJoined && len(slots) > 0 && (slots[len(slots)-1].reply || slots[len(slots)-1].step) {
		slots = slots[:len(slots)-1]
	}
	m.noteVersions(sent, slots)
	for _, e := range sent {
		switch {
		case m.isRemoved(e):
		case stale[e.hash]:
			m.HasOldText = true
		case steps > 0 && e.reply && !e.step: // a chat UI's texts around tool calls
			m.Retold = append(m.Retold, Retold{Index: e.index(), From: g.placeFrom, End: g.placeEnd})
		default:
			m.History = Differs
		}
	}
	isNewPrompt := func(p Print) bool { return p.IsPrompt() && !prompts[p.arguments] }
	if purged == 0 && slices.ContainsFunc(m.request[g.sentFrom-1:g.sentEnd-1], isNewPrompt) {
		m.History = Differs
	}
	// A request may begin anywhere in the history.
	lacksPlainReply := replies > 0 && steps == 0
	lacksReplyAfterPurge := m.FullHistory && replies > 0 && purged > 0 // see leavesAnswerAfterPurge
	lacksDialogue := questions > 0 || lacksPlainReply || lacksReplyAfterPurge
	if g.sentFrom > 1 && lacksDialogue {
		m.History = Differs
	}
	if questions > 0 && replies > 0 {
		m.noteSummary(g)
	}
	m.LacksReply = m.LacksReply || g.sentFrom > 1 && replies > 0
	m.worsen(Omits, steps > 0)
}
