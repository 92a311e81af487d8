package turns

import "slices"

// After a restart the leader has no fingerprints of purged messages. A message of a resent history
// that stands for no stored one may then be a copy that the client has moved. Nothing can decide
// that, so the model does not get it.
//
// A stored hash would decide it, but would undo the purge of a short secret. Truncating the hash
// does not help: 16 bits single out a PIN, and with fewer, each purge makes the gateway drop
// unrelated messages of a long history. Nor would it match a question that was stored with
// retrieved text and is resent without.

// countForgotten counts the purged messages whose fingerprints the leader does not have.
func (m *matcher) countForgotten() (n int) {
	if !m.rememberedAnywhere()[0] {
		return 0
	}
	last := m.log.Last()
	for place := last - min(last, maxCompared) + 1; place <= last; place++ {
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
