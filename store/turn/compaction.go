package turn

import (
	"maps"
	"slices"
)

// A client may replace older turns with its own summary, and keep the newest ones after it. If the user then
// regenerates or edits the first of those, no stored reply follows the summary, which so looks like an edit of
// the first question that it stands for:
//
//	stored               sent            replaces
//	q1 a1 q2 a2 q3 a3    q1 a1 sum q3    a3
//	                     q1 a1 sum q     q3 a3, if an earlier request has had sum before q3
//
// The model reads such a request, and the turns that the summary stands for stay.

// maxKept bounds the messages between a summary and the newest input, of which no reply is stored.
const maxKept = certain

// Summary is a message that a client resends in the place of the stored ones up to the place Through.
type Summary struct{ Hash, Through uint64 }

// noteSummary sets Result.Summary for a gap that lacks a whole exchange, if a stored question follows it.
func (m *matcher) noteSummary(g gap) {
	hasSent := g.newer.i < g.older.i
	precedesQuestion := m.stored.get(g.newer.j-1).asks() && m.equal(point{g.newer.i - 1, g.newer.j - 1})
	if hasSent && precedesQuestion && m.Summary.Hash == 0 {
		m.Summary = Summary{Hash: m.sent.list[g.newer.i].hash, Through: g.placeEnd - 1}
	}
}

// pointAfterSummary finds the point for a request whose summary follows all stored replies that it has.
func (m *matcher) pointAfterSummary() (at point, found bool) {
	mayHaveSummary := m.Quotes || m.FullHistory || m.KnownSummary.Hash != 0
	if !mayHaveSummary || m.equal(point{m.quoted, 0}) { // the usual request needs no search
		return point{}, false
	}
	for i := m.newest + 1; m.sent.has(i) && i <= m.newest+maxKept; i++ {
		isLive := m.isLive(m.sent.list[i])
		if isLive && m.sent.list[i].reply {
			break
		}
		if isLive {
			continue
		}
		j, found := m.endOfSummarized(i)
		if found && m.keepsOnlyOlder(i, j) {
			return point{i, j}, true
		}
	}
	return point{}, false
}

// endOfSummarized returns the last stored entry that sent entry i stands for, if that may be a summary.
func (m *matcher) endOfSummarized(i int) (j int, found bool) {
	summary := m.sent.list[i]
	if summary.hash == m.KnownSummary.Hash {
		for m.stored.get(j).at > m.KnownSummary.Through {
			j++
		}
		return j, m.stored.has(j)
	}
	copies := m.stored.with(m.sent.list[i-1].hash)
	if !summary.asks() || !m.sent.list[i-1].asks() || len(copies) == 0 {
		return 0, false
	}
	// Of several "yes", only the newest is likely.
	isCertain := len(copies) == 1 || copies[0] == m.stored.firstQuestion(0)
	// A message that the client adds after each question opens no exchange, and neither does a closing block.
	j = copies[0] + 1
	opensExchange := m.stored.get(j).reply && m.isGenerated(j) || m.endsWithPurgedReply(j)
	return j, isCertain && opensExchange
}

// endsWithPurgedReply reports whether a reply was purged after stored entry j.
func (m *matcher) endsWithPurgedReply(j int) bool {
	return slices.ContainsFunc(slices.Collect(maps.Keys(m.remembered(m.placesAfter(j)))), isReplyHash)
}

// keepsOnlyOlder reports whether the history before sent entry i ends earlier than stored entry j.
func (m *matcher) keepsOnlyOlder(i, j int) bool {
	reply := m.sent.get(m.sent.firstReply(i + 1))
	if reply.IsBlank() {
		// A client of Auto may send some text before each new question, so both must be known.
		isRegeneration := m.sent.list[i].hash == m.KnownSummary.Hash && m.equal(point{i - 1, j - 1})
		return m.FullHistory || isRegeneration
	}
	copies := m.stored.with(reply.hash)
	return len(copies) > 0 && copies[0] > j
}
