package turn

import "slices"

// A chat UI may resend all texts of an answer as one reply, without the tool steps between them.
// That reply has a hash of its own, so only its position says that it holds a purged text.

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

// markJoined marks the sent replies of a gap that stand alone for an answer with a purged text. Its
// arguments are those of markCopies.
func markJoined(sent []entry, slots []slot, isCopy []bool, begins bool) {
	slots = slices.Clone(slots)
	slices.Reverse(slots)
	shown := stretchesOf(len(sent), func(i int) bool { return sent[i].asks() })
	stored := stretchesOf(len(slots), func(i int) bool { return slots[i].asks() })
	isComplete := len(shown) == len(stored)
	// The client may have deleted the very answer with the purged text.
	if !isComplete && !begins {
		return
	}
	hadText := func(s slot) bool {
		// A forgotten message may be a question, unless the request has none in its place.
		mayBeReply := s.hash == 0 && isComplete
		return s.purged && (s.reply || mayBeReply)
	}
	for n := range min(len(shown), len(stored)) {
		if shown[n].asks != stored[n].asks {
			return // the positions say no more
		}
		k := shown[n].from
		standsAlone := shown[n].end == k+1 && sent[k].reply && !sent[k].step
		if standsAlone && slices.ContainsFunc(slots[stored[n].from:stored[n].end], hadText) {
			isCopy[k] = true
		}
	}
}

// mayJoinPurged reports whether a version of stored entry j may hold the text of a purged step. Such
// a version has only steps between it and the message before it; see noteVersions.
func (m *matcher) mayJoinPurged(j int) bool {
	e := m.stored.list[j]
	if !e.reply || e.step {
		return false
	}
	before := j + 1
	for m.stored.get(before).step {
		before++
	}
	for place := e.at - 1; place > m.stored.get(before).at && e.at-place < MaxCompared; place-- {
		if m.log.CountPurged(place, place) == 0 {
			continue
		}
		former, _ := m.log.Former(place)
		switch {
		case former.hash == 0, former.step && former.reply:
			return true
		case !former.step:
			return false // a purged question or reply
		}
	}
	return false
}
