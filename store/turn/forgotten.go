package turn

import "slices"

// After a restart the leader lacks the fingerprint of a purged message if it cannot open a stored
// one (seal.go): the node has no secret or a new one, or an older release has made the purge. A
// message of a resent history that stands for no stored one may then be a copy that the client has
// moved. Nothing can decide that, so the model does not get it.

// countForgotten counts the purged messages whose fingerprints the leader does not have.
func (m *matcher) countForgotten() (n int) {
	if !m.rememberedAnywhere()[0] {
		return 0
	}
	last := m.log.Last()
	for place := last - min(last, MaxCompared) + 1; place <= last; place++ {
		if m.log.CountPurged(place, place) == 0 {
			continue
		}
		if former, _ := m.log.Former(place); former.hash == 0 {
			n++
		}
	}
	return n
}

// dropUnplaced adds the unplaced messages to Purged, or else the replies among them, if there are
// enough forgotten messages that they can all be copies. inherited are those of a parent.
func (m *matcher) dropUnplaced(inherited int) {
	unplaced := slices.DeleteFunc(m.unplaced, func(e entry) bool {
		mayBeSummary := e == m.sent.get(m.sent.count()-1) && !e.reply
		return mayBeSummary || m.rememberedAnywhere()[e.hash]
	})
	if len(unplaced) == 0 {
		return
	}
	forgotten := m.countForgotten() - m.placedForgotten + inherited
	if len(unplaced) > forgotten {
		unplaced = slices.DeleteFunc(unplaced, func(e entry) bool { return !e.reply })
	}
	if len(unplaced) > forgotten {
		return
	}
	for _, e := range unplaced {
		m.Purged = append(m.Purged, int(e.at)-1)
	}
	slices.Sort(m.Purged)
}
