package turn

import "slices"

// A chat UI may resend all texts of an answer as one reply, without the tool steps between them.
// That reply has a hash of its own, so only its position says that it may hold a purged text. It
// does not if the live replies have all of its text, as when the purged step was a bare call.

// stretch is a question, or all replies and steps between two questions, as indexes into a list.
type stretch struct {
	from, end int
	asks      bool
}

// stretchesOf divides a list of n messages.
func stretchesOf(n int, asks func(i int) bool) (all []stretch) {
	for i := range n {
		continuesAnswer := i > 0 && !asks(i) && !asks(i-1)
		if continuesAnswer {
			all[len(all)-1].end++
			continue
		}
		all = append(all, stretch{i, i + 1, asks(i)})
	}
	return all
}

// findJoined adds those replies of a gap to Joined that stand alone for an answer with a purged
// reply. sent is newest first, and slots oldest first.
func (m *matcher) findJoined(g gap, sent []entry, slots []slot) {
	if g.sentFrom == 1 {
		return // the request may begin with a summary
	}
	slots = slices.Clone(slots)
	slices.Reverse(slots)
	shown := stretchesOf(len(sent), func(i int) bool { return sent[i].asks() })
	stored := stretchesOf(len(slots), func(i int) bool { return slots[i].asks() })
	hidesSteps := m.sent.get(g.newer.i-1).joined && len(stored) > 0 && !stored[0].asks
	if hidesSteps {
		stored = stored[1:]
	}
	if !slices.EqualFunc(shown, stored, func(a, b stretch) bool { return a.asks == b.asks }) {
		return // the client may have deleted the very answer with the purged text
	}
	for n, own := range shown {
		e, answer := sent[own.from], slots[stored[n].from:stored[n].end]
		standsAlone := own.end == own.from+1 && e.reply && !e.step
		if standsAlone && slices.ContainsFunc(answer, func(s slot) bool { return s.purged && s.reply }) {
			newest, oldest := answer[0], answer[len(answer)-1]
			m.Joined = append(m.Joined, Retold{Index: int(e.at) - 1, From: oldest.place, End: newest.place + 1})
		}
	}
}

// findJoinedVersion adds the client's version of stored entry j to Joined, if that is a reply and
// one of the calls that have led to it was purged.
func (m *matcher) findJoinedVersion(j int, version Print) {
	e := m.stored.list[j]
	if !e.reply || e.step {
		return
	}
	before := j + 1
	for m.stored.get(before).step {
		before++
	}
	from := max(m.stored.get(before).at+1, e.at-min(e.at, MaxCompared))
	if !m.hasPurgedCall(from, e.at) {
		return
	}
	for _, i := range m.sent.with(version.hash) {
		m.Joined = append(m.Joined, Retold{Index: int(m.sent.list[i].at) - 1, From: from, End: e.at + 1})
	}
}

// hasPurgedCall reports whether a call was purged among the steps right before the place end.
func (m *matcher) hasPurgedCall(from, end uint64) bool {
	for place := end - 1; place >= from; place-- {
		if m.log.CountPurged(place, place) == 0 {
			continue
		}
		former, _ := m.log.Former(place)
		if former.asks() {
			return false // older steps belong to another answer
		}
		if former.step && former.reply {
			return true
		}
	}
	return false
}

// dropJoined adds those of result.Joined to result.Purged whose text the stored replies lack.
func (t *start) dropJoined(log *storedLog, result *Result) {
	if len(result.Joined) == 0 {
		return
	}
	replies := t.storedReplies(log)
	for _, r := range result.Joined {
		if !replies.have(r) {
			result.Purged = append(result.Purged, r.Index)
		}
	}
	result.Purged = slices.Compact(slices.Sorted(slices.Values(result.Purged)))
}
