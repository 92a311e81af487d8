package chatfile

import (
	"cmp"
	"slices"
)

// sortKeys says which values all rows of a conversation have.
type sortKeys struct{ order, time, number bool }

func keysOf(rows []row) sortKeys {
	k := sortKeys{true, true, true}
	for _, r := range rows {
		k.order = k.order && r.order != noNumber
		k.time = k.time && r.timeMs != 0
		k.number = k.number && r.number != noNumber
	}
	return k
}

func (k sortKeys) any() bool { return k.order || k.time || k.number }

// compare compares by the order, then the time, then a numeric id.
func (k sortKeys) compare(a, b row) int {
	c := 0
	if k.order {
		c = cmp.Compare(a.order, b.order)
	}
	if k.time {
		c = cmp.Or(c, cmp.Compare(a.timeMs, b.timeMs), cmp.Compare(a.nanos, b.nanos))
	}
	if k.number {
		c = cmp.Or(c, cmp.Compare(a.number, b.number))
	}
	return c
}

// sortRows sorts rows, and reports whether the file had them in order or in reverse order.
func (k sortKeys) sortRows(rows []row) (inOrder bool) {
	if slices.IsSortedFunc(rows, k.compare) {
		return true
	}
	// In a dump with the newest first, a reply also comes before a question of the same second.
	if slices.IsSortedFunc(rows, func(a, b row) int { return k.compare(b, a) }) {
		slices.Reverse(rows)
		return true
	}
	slices.SortStableFunc(rows, k.compare)
	return false
}

const orderAdvice = "name a column with the order with --column order=NAME, or keep the order of the file with --column time= --column order="

// sort puts the rows of a conversation without branches in order.
func (r *reader) sort(g *group) error {
	k := keysOf(g.rows)
	if g.listed {
		return r.sortList(g, k)
	}
	if !k.any() {
		return g.checkPartialKeys()
	}
	inOrder := k.sortRows(g.rows)
	for from, to := 0, 0; from < len(g.rows); from = to {
		to = from + 1
		for to < len(g.rows) && k.compare(g.rows[from], g.rows[to]) == 0 {
			to++
		}
		if to-from == 1 || orderExchange(g.rows, from, to) {
			continue
		}
		if !inOrder || startsWithStrayReply(g.rows, from, to) {
			return g.rows[from].at.Wrap(ambiguous("%d messages have the same time or position, and their order is not clear; %s", to-from, orderAdvice))
		}
		r.summary.Tied += to - from
	}
	return nil
}

// sortList keeps the order of a list, unless its positions or times clearly give another one.
func (r *reader) sortList(g *group, k sortKeys) error {
	k.number = false // ids in a list say less than the list does
	if !k.any() || len(g.rows) == 0 {
		return nil
	}
	first := g.rows[0].at
	if k.order || r.chosen(meansTime) {
		k.sortRows(g.rows)
		return nil
	}
	// A system prompt is often written or updated after the messages that it precedes.
	turns := g.rows
	for len(turns) > 1 && turns[0].speaker == speakerSystem {
		turns = turns[1:]
	}
	if slices.IsSortedFunc(turns, k.compare) {
		return nil
	}
	// Reversing a list that leads from a question to a reply would put the reply first.
	leadsToReply := turns[0].speaker == speakerUser && turns[len(turns)-1].speaker == speakerAssistant
	isNewestFirst := slices.IsSortedFunc(turns, func(a, b row) int { return k.compare(b, a) }) && !leadsToReply
	if isNewestFirst && k.sortRows(g.rows) || !isNewestFirst && isSkewed(turns) {
		return nil
	}
	// The list may be unsorted, or the times may be those of edits.
	return first.Wrap(ambiguous("the times of the messages contradict their order; sort by time with --column time=NAME, " +
		"or keep the order with --column time="))
}

// skewMaxMs is how far the clocks of a client and a server may differ.
const skewMaxMs = 5000

// isSkewed reports whether two clocks explain the times of rows: those of each speaker rise, and
// none is much older than an earlier one.
func isSkewed(rows []row) bool {
	var newest [speakerTool + 1]int64
	for _, r := range rows {
		if r.timeMs < newest[r.speaker] || r.timeMs < slices.Max(newest[:])-skewMaxMs {
			return false
		}
		newest[r.speaker] = r.timeMs
	}
	return true
}

// checkPartialKeys returns an error if the file's order, which is all that the rows have in common,
// contradicts the times or positions that some of them have.
func (g *group) checkPartialKeys() error {
	timeMs, order := int64(0), int64(noNumber)
	for _, r := range g.rows {
		if r.timeMs != 0 && r.timeMs < timeMs || r.order != noNumber && r.order < order {
			return r.at.Wrap(ambiguous("the rows are not in order, and some of this conversation have no time or position; %s", orderAdvice))
		}
		timeMs, order = max(timeMs, r.timeMs), max(order, r.order)
	}
	return nil
}

// orderExchange orders rows[from:to] if they are at most a system message, a question and its
// reply, as one transaction writes them. It reports whether it did.
func orderExchange(rows []row, from, to int) bool {
	var count [speakerTool + 1]int
	for _, r := range rows[from:to] {
		count[r.speaker]++
	}
	if slices.Max(count[:]) > 1 {
		return false
	}
	if count[speakerUser] > 0 && count[speakerAssistant]+count[speakerTool] > 0 {
		// The reply may instead belong to an open question before, or be a greeting.
		isOpen := from > 0 && (rows[from-1].speaker == speakerUser || rows[from-1].speaker == speakerTool)
		isRepliedLater := to < len(rows) && rows[to].speaker == speakerAssistant && count[speakerTool] == 0 && !startsExchange(rows[to:])
		if isOpen || isRepliedLater {
			return false
		}
	}
	if count[speakerAssistant] > 0 && count[speakerTool] > 0 {
		return false // a call and its result, or a result and the reply
	}
	slices.SortFunc(rows[from:to], func(a, b row) int { return cmp.Compare(a.speaker, b.speaker) })
	return true
}

// startsExchange reports whether rows begin with a reply and a question of the same time and
// position, which are not yet in order.
func startsExchange(rows []row) bool {
	if len(rows) < 2 {
		return false
	}
	a, b := rows[0], rows[1]
	return b.speaker == speakerUser && a.timeMs == b.timeMs && a.nanos == b.nanos && a.order == b.order
}

// startsWithStrayReply reports whether the file's order of rows[from:to] puts a reply before a
// question, although no earlier question is open.
func startsWithStrayReply(rows []row, from, to int) bool {
	tied := rows[from:to]
	hasQuestion := slices.ContainsFunc(tied, func(r row) bool { return r.speaker == speakerUser })
	if !hasQuestion || tied[0].speaker < speakerAssistant {
		return false
	}
	if from > 0 && rows[from-1].speaker != speakerSystem {
		return rows[from-1].speaker == speakerAssistant
	}
	// A greeting is plausible if the last question has its reply, too.
	next := rows[min(to, len(rows)-1)]
	return tied[len(tied)-1].speaker == speakerUser && next.speaker != speakerAssistant
}
