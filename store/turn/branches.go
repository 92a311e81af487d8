package turn

import "slices"

// Purges and hidden tool steps can make another branch look like the stored one. Auto then keeps the
// stored messages, which its client may never have had. The client of FullHistory has abandoned them.

// regeneratedOpening finds the point for a request that continues another reply to the first question.
// That reply is no copy of a purged one at the end of the history.
func (m *matcher) regeneratedOpening() (at point, found bool) {
	if !m.FullHistory || m.countPurged(0) == 0 {
		return point{}, false
	}
	end := max(m.endOfOpening(), m.quoted)
	history := m.sent.list[m.quoted:end]
	isLiveReply := func(e entry) bool { return e.reply && m.isLive(e) }
	if m.mayQuotePurged(history) || slices.ContainsFunc(history, isLiveReply) {
		return point{}, false
	}
	return m.sharedOpening()
}

// returnsToReply reports whether the sent reply after a point is one that the stored answer has
// replaced, as in a stale tab. It is then no retelling of that answer.
func (m *matcher) returnsToReply(at point) bool {
	if !m.FullHistory {
		return false
	}
	// A regeneration of only the last step leaves the hidden reply inside the answer.
	end := m.stored.get(m.endOfAnswer(at.j)).at
	return m.hiddenBetween(m.stored.get(at.j).at, end)[m.sent.list[at.i-1].hash]
}

// isOtherBranch reports whether the user has returned to messages that a turn has replaced by the stored ones
// of an interval. Both branches go on with the same text, such as "Done.", so Match has not seen the fork.
func (d *differ) isOtherBranch(s *interval) bool {
	dialogue := s.dialogue()
	// The stored copy of a closing block would look like another question.
	if len(s.sent) == 0 || len(dialogue) == 0 || d.closing > 0 {
		return false
	}
	live := s.stored[dialogue[len(dialogue)-1]]
	hidden := d.hiddenBetween(s.older.stored.at, live.at)
	// A deletion by the back end leaves no second copy of the message that follows.
	return hidden[s.sent[len(s.sent)-1].hash] && hidden[s.newer.sent.hash] && d.log.IsFromTurn(live.at)
}

// isNewStep reports whether the sent message after a point is a tool step, and none was purged there.
func (m *matcher) isNewStep(at point) bool {
	if !m.FullHistory || !m.sent.list[at.i-1].step {
		return false
	}
	from, to := m.placesAfter(at.j)
	for place := from; place <= to; place++ {
		former, purged := m.log.Former(place)
		mayBeStep := former.step || former.hash == 0
		if purged && mayBeStep {
			return false
		}
	}
	return true
}

// hiddenBetween returns the hashes of the messages that have left the live view between two places, unpurged.
func (m *matcher) hiddenBetween(after, end uint64) map[uint64]bool {
	hidden := map[uint64]bool{}
	for place := max(after+1, end-min(end, MaxCompared)); place < end; place++ {
		former, purged := m.log.Former(place)
		if former.hash != 0 && !purged && m.log.Down(place) != place {
			hidden[former.hash] = true
		}
	}
	return hidden
}

// hasPurgedReplyAfter reports whether a question after stored entry j has lost its reply to a purge.
// It is then no note of another writer, and an edit replaces it.
func (m *matcher) hasPurgedReplyAfter(j int) bool {
	if !m.FullHistory || j == 0 {
		return false
	}
	for hash := range m.purgedBetween(m.stored.list[j-1].at, m.log.Last()+1) {
		if isReplyHash(hash) {
			return true
		}
	}
	return false
}

// leavesAnswerAfterPurge reports whether a live answer stays after the purged messages at a point,
// although the request lacks it. It may be of another branch, so the model reads the request. It may
// also be joined with a purged text there, so it is not cut.
func (m *matcher) leavesAnswerAfterPurge(at point) bool {
	return m.FullHistory && m.Cut == 0 && m.stored.get(at.j-1).reply && m.countPurged(at.j) > 0
}
