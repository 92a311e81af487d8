package turn

import "slices"

// review is a diff of both lists before the point where they part, from the newest message to the
// oldest. Equal messages pair up, and each gap between two pairs is judged by what it holds.

// review sets Purged, Differs, Omits and the fields for prompts.
func (m *matcher) review(at point) {
	// The gap ends before these: a position in the request, and a place.
	sentEnd := uint64(m.First) + 1
	_, placeEnd := m.placesAfter(at.j)
	placeEnd++
	m.Differs = m.compacted || m.leavesAnswerAfterPurge(at)
	// The more messages pair up, the better the position tells the copy of a purged one.
	if len(m.rememberedAnywhere()) > 0 && m.adoptVersions(at.j) {
		m.Differs = true
	}
	// What follows the point is stored as new. Only the newest input may repeat a purged text.
	m.dropRemembered(min(m.prefill+1, at.i), at.i, m.rememberedAnywhere())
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
			m.Omits = m.Omits || m.stored.has(at.j)
			m.Differs = m.Differs || m.startsOver(at.j)
			m.findOmittedPrompts(at.j)
			m.dropUnplaced(m.Forgotten)
			m.Purged = slices.Compact(slices.Sorted(slices.Values(m.Purged)))
			return
		}
		m.Differs = m.Differs || sent.arguments != stored.arguments
		at = point{next.i + 1, next.j + 1}
		// Reading the next entries has added the reasoning before these two.
		m.sent.has(at.i)
		m.stored.has(at.j)
		lacksReasoning := m.stored.list[next.j].sealed && !m.sent.list[next.i].sealed
		m.Omits = m.Omits || lacksReasoning || sent.joined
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
	if !m.sent.has(at.i) {
		return point{at.i, at.j}
	}
	if m.hasCopies(at) {
		at = m.afterCopies(at)
	}
	if m.equal(at) {
		return at
	}
	best := point{m.sent.count(), m.stored.count()}
	distance := func(p point) int { return p.i - at.i + p.j - at.j }
	for i := at.i; m.sent.has(i) && i-at.i < distance(best); i++ {
		places := m.stored.with(m.sent.list[i].hash)
		k, _ := slices.BinarySearch(places, at.j)
		if k < len(places) && distance(point{i, places[k]}) < distance(best) {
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

// slot is a place of a gap that has or had a message.
type slot struct {
	Print
	place  uint64
	purged bool
}

func (s slot) isPurgedQuestion() bool { return s.purged && s.asks() }

// judge decides whether the client has changed the messages of a gap.
func (m *matcher) judge(g gap) {
	sent := m.sent.list[g.newer.i:g.older.i]
	sentHashes := map[uint64]bool{}
	for _, e := range sent {
		sentHashes[e.hash] = true
	}

	var slots []slot                          // live and purged, oldest first
	live := map[uint64]bool{}                 // the texts of the live slots
	stale := map[uint64]bool{}                // deleted or replaced through the API
	var steps, replies, questions, purged int // the first three count what the client lacks
	var blanks []Print                        // the live ones
	prompts := map[uint64]bool{}              // the texts of the system messages, also of stale ones
	forgotten := 0
	discarded := false // the client has discarded the reply to the newest slot
	for place := max(g.placeFrom, g.placeEnd-min(g.placeEnd, MaxCompared)); place < g.placeEnd; place++ {
		former, isPurged := m.log.Former(place)
		if isPurged {
			// A purge also erases earlier attempts at a question. The client has only
			// the last.
			if discarded && former.asks() && slots[len(slots)-1].isPurgedQuestion() {
				slots = slots[:len(slots)-1]
			}
			discarded = false
			slots = append(slots, slot{former, place, true})
			purged++
			if former.hash == 0 {
				forgotten++
			}
			continue
		}
		stale[former.hash] = true
		prompts[former.arguments] = true
		if m.log.Down(place) != place {
			isUnsentReply := len(slots) > 0 && former.reply && !sentHashes[former.hash]
			discarded = discarded || isUnsentReply
			continue
		}
		discarded = false
		shown := m.log.Shown(place)
		if shown.hash == 0 {
			blanks = append(blanks, shown)
			prompts[shown.arguments] = true
			continue
		}
		slots = append(slots, slot{shown, place, false})
		live[shown.hash] = true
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

	m.noteVersions(sent, slots)
	isCopy := make([]bool, len(sent))
	if purged > 0 {
		m.markCopies(sent, slots, isCopy, g.sentFrom == 1)
		m.findJoined(g, sent, slots)
		m.dropBlanks(g, blanks, forgotten > 0)
		m.placedForgotten += min(len(sent), forgotten)
	}
	for k, e := range sent {
		// The text of a live message is no changed copy. But a forgotten one may have had that text too.
		isLive := live[e.hash] && forgotten == 0
		switch {
		case isCopy[k] && !isLive, m.rememberedAnywhere()[e.hash]:
			m.Purged = append(m.Purged, int(e.at)-1)
		case stale[e.hash]:
		case steps > 0 && e.reply && !e.step: // a chat UI's texts around tool calls
			if purged == 0 { // otherwise it may be joined with a purged text
				m.Retold = append(m.Retold, Retold{Index: int(e.at) - 1, From: g.placeFrom, End: g.placeEnd})
			}
		default:
			m.Differs = true
			if len(slots) == 0 {
				m.unplaced = append(m.unplaced, e)
			}
		}
	}
	isNewPrompt := func(p Print) bool { return p.IsPrompt() && !prompts[p.arguments] }
	if purged == 0 && slices.ContainsFunc(m.request[g.sentFrom-1:g.sentEnd-1], isNewPrompt) {
		m.Differs = true
	}
	// A request may begin anywhere in the history.
	lacksPlainReply := replies > 0 && steps == 0
	lacksReplyAfterPurge := m.FullHistory && replies > 0 && purged > 0 // see leavesAnswerAfterPurge
	lacksDialogue := questions > 0 || lacksPlainReply || lacksReplyAfterPurge
	if g.sentFrom > 1 && lacksDialogue {
		m.Differs = true
	}
	m.LacksReply = m.LacksReply || g.sentFrom > 1 && replies > 0
	m.Omits = m.Omits || steps > 0
}

// markCopies marks the sent messages of a gap that stand where a purged one stood, counted from
// either end. sent is newest first, and slots oldest first. begins says that the gap begins the
// request.
//
// Another text proves nothing, since a client may change a message at any time. So a message in such
// a position counts as a copy, although it may be new.
func (m *matcher) markCopies(sent []entry, slots []slot, isCopy []bool, begins bool) {
	// Clients leave out tool steps, and a compaction may keep only the questions. A purged message
	// that the leader has forgotten may be of any kind.
	hasReply := slices.ContainsFunc(sent, func(e entry) bool { return e.reply })
	hidden := func(s slot, e entry) bool {
		hasItsText := s.purged && e.reply // a chat UI shows the text beside a call
		hiddenStep := s.step && !e.step && !hasItsText
		hiddenReply := s.reply && !hasReply
		return hiddenStep || hiddenReply
	}
	allFound := m.hasAllTexts(sent, slots)
	next := len(slots) - 1
	for k, e := range sent {
		lacksReply := false
		for next >= 0 && hidden(slots[next], e) {
			isFinalReply := slots[next].reply && !slots[next].step
			lacksReply = lacksReply || isFinalReply
			next--
		}
		if next < 0 {
			break
		}
		// The client's summary or state stands where a reply stood, or a whole exchange. It also
		// moves up to a copy that the parent has removed, or that stands later in the gap.
		s := slots[next]
		isFirst := begins && k == len(sent)-1
		inPlaceOfReply := s.reply && !e.reply
		mayHaveMoved := lacksReply || m.Shortened || allFound
		opensRequest := isFirst && s.hash != 0 && mayHaveMoved
		isSummary := inPlaceOfReply || opensRequest
		isCopy[k] = s.purged && !isSummary
		next--
	}
	next = 0
	newest, lastQuestion := slots[len(slots)-1], m.sent.firstQuestion(0)
	for k, e := range slices.Backward(sent) {
		// In a tool loop, the request's last question is history too. It stands for the live one.
		isLast := e == m.sent.get(lastQuestion)
		if isLast && newest.asks() && !newest.purged {
			break
		}
		for next < len(slots) && hidden(slots[next], e) {
			next++
		}
		if next < len(slots) && slots[next].purged {
			// The first message may also be the client's summary, and a question is no reply.
			s := slots[next]
			mayBeSummary := begins && s.hash != e.hash
			differs := mayBeSummary || s.reply != e.reply
			isOther := s.hash != 0 && differs
			isCopy[k] = isCopy[k] || !isOther
		}
		next++
	}
}

// hasAllTexts reports whether each purged slot of a gap has a copy of its own with a known text.
func (m *matcher) hasAllTexts(sent []entry, slots []slot) bool {
	unused := map[uint64]int{}
	for _, e := range sent {
		unused[e.hash]++
	}
	for _, s := range slots {
		if !s.purged {
			continue
		}
		hash := s.hash
		if unused[hash] == 0 {
			hash = m.log.Resent(s.place).hash
		}
		if unused[hash] == 0 {
			return false
		}
		unused[hash]--
	}
	return true
}

// blankKind tells blank messages apart: system messages by their text, and the others only by
// whether the model has written them.
type blankKind struct {
	prompt uint64
	empty  bool
}

func kindOf(blank Print) blankKind { return blankKind{blank.arguments, blank.empty} }

// dropBlanks takes the blank messages of a gap for purged ones, such as reasoning, if the request
// has more of their kind than the live view. hadBlank says that a purged one may have been blank.
func (m *matcher) dropBlanks(g gap, live []Print, hadBlank bool) {
	sent := m.request[g.sentFrom-1 : g.sentEnd-1]
	surplus, total := map[blankKind]int{}, -len(live)
	for _, print := range live {
		surplus[kindOf(print)]--
	}
	for _, print := range sent {
		if print.IsBlank() {
			surplus[kindOf(print)]++
			total++
		}
	}
	// The total proves nothing after the purge of a blank message, since the client may omit a live
	// one, such as an outdated prompt. Otherwise it has only changed the text of a prompt.
	if total <= 0 && !hadBlank {
		return
	}
	for i, print := range sent {
		if print.IsBlank() && surplus[kindOf(print)] > 0 {
			m.Purged = append(m.Purged, int(g.sentFrom)-1+i)
		}
	}
}

// remembered returns the hashes of the purged messages in a range of places, and of their versions.
// It has 0 for those that the leader has forgotten.
func (m *matcher) remembered(from, to uint64) map[uint64]bool {
	if m.log.CountPurged(from, to) == 0 {
		return nil
	}
	hashes := map[uint64]bool{}
	for place := from; place <= to; place++ {
		if m.log.CountPurged(place, place) > 0 {
			former, _ := m.log.Former(place)
			hashes[former.hash] = true
			if version := m.log.Resent(place); version.hash != 0 {
				hashes[version.hash] = true
			}
		}
	}
	return hashes
}

// rememberedAnywhere is remembered for the whole history. A client may move a message, as when it
// returns to an earlier branch.
func (m *matcher) rememberedAnywhere() map[uint64]bool {
	if m.purgedHashes == nil {
		last := m.log.Last()
		m.purgedHashes = m.remembered(last-min(last, MaxCompared)+1, last)
	}
	return m.purgedHashes
}

// dropRemembered adds those in a range of the sent entries to Purged that have one of the hashes.
func (m *matcher) dropRemembered(from, end int, hashes map[uint64]bool) {
	for _, e := range slices.Backward(m.sent.list[from:end]) {
		if hashes[e.hash] {
			m.Purged = append(m.Purged, int(e.at)-1)
		}
	}
}
