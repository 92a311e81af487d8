package turns

import (
	"slices"

	"github.com/fastpaca/context-store/internal/message"
)

// A client sends only its new messages, its whole history, or the last part of that. Nothing in the
// request says which, and the history may be an edited one:
//
//	stored   q1 a1 q2 a2        sent                 new    cut
//	                            q3                   q3
//	                            q1 a1 q2 a2 q3       q3
//	                            q2 a2 q3             q3
//	                            q1 a1 q2                    a2      regenerate
//	                            q1 a1 q2'            q2'    q2 a2   edit
//
// Both lists are compared from their ends, so the usual case costs the same for any length, and a
// stale copy of an old message cannot undo its edit or purge. Only a request that quotes a reply
// can cut: one without replies may repeat an earlier question on purpose.

const (
	// certain is the number of equal messages in a row that ends the search.
	certain = 8
	// maxCompared bounds how far back the stored history is searched, in messages.
	maxCompared = 10_000
	// maxSkipped bounds the messages that all comparisons together pass over as tool steps and
	// their texts. A real history needs one pass; equal steps could need one for each pair.
	maxSkipped = 1 << 20
)

// Stored is a message of the live view.
type Stored struct {
	JSON  []byte // nil for the start of the history
	Place uint64
	// Hidden counts the removed messages between it and the next one, and Erased the purged ones
	// among those.
	Hidden, Erased int
}

// Options describe the request whose messages are matched.
type Options struct {
	// Retry says that an earlier attempt may have been stored, and its response lost.
	Retry bool
	// Overlapped says that the client cannot have known the newest turn. Leaving that out is then
	// no edit.
	Overlapped bool
}

// entry is a message that takes part in the comparison.
type entry struct {
	hash           uint64
	reply          bool
	step           bool   // a tool call or result
	at             uint64 // its place, or one more than its index in the request
	hidden, erased int
}

// entries is a list of messages that is read on demand, newest first. It ends with an entry for the
// start of the list, whose hash is 0.
type entries struct {
	list  []entry
	older func() (Stored, bool)
	print *fingerprinter
}

// get returns the entry that has i others after it, or nil past the start.
func (l *entries) get(i int) *entry {
	for hidden, erased := 0, 0; len(l.list) <= i && l.older != nil; {
		m, ok := l.older()
		if !ok {
			l.older = nil
			break
		}
		e := entry{at: m.Place, hidden: hidden + m.Hidden, erased: erased + m.Erased}
		if m.JSON == nil {
			l.older = nil
		} else if e.hash, e.reply = l.print.of(m.JSON); e.hash == 0 {
			hidden, erased = e.hidden, e.erased
			continue
		}
		e.step = e.hash != 0 && (l.print.m.Has(message.KindCall) || l.print.m.Has(message.KindResult))
		l.list, hidden, erased = append(l.list, e), 0, 0
	}
	if i < 0 || i >= len(l.list) {
		return nil
	}
	return &l.list[i]
}

// has reports whether entry i is a message.
func (l *entries) has(i int) bool { return l.get(i) != nil && l.list[i].hash != 0 }

// count returns the number of messages, at most limit.
func (l *entries) count(limit int) (n int) {
	for n < limit && l.has(n) {
		n++
	}
	return n
}

type matcher struct {
	Options
	sent, stored entries
	quotes       bool // the request has a reply before its last input
	skipped      int  // see maxSkipped
}

// Match returns the index of the first message of sent that is not stored yet, and the place from
// which the request replaces the live view, or 0. older returns the live view, newest first, and
// then its start. If it returns false, the history is taken to end there.
func Match(sent [][]byte, older func() (Stored, bool), o Options) (first int, cut uint64) {
	print, next := new(fingerprinter), len(sent)+1
	m := matcher{Options: o, stored: entries{older: older, print: print}}
	m.sent = entries{print: print, older: func() (Stored, bool) {
		if next--; next == 0 {
			return Stored{}, true
		}
		return Stored{JSON: sent[next-1], Place: uint64(next)}, true
	}}
	i, j, ok := m.lastSharedReply()
	if !ok {
		if i, j, ok = m.sharedStart(); !ok {
			return 0, 0
		}
	}
	i, j = m.extend(i, j)
	if m.sent.get(i).at > 0 && m.supersedes(i, j) {
		cut = m.stored.get(j).at + 1
	}
	return int(m.sent.get(i).at), cut
}

func (m *matcher) equal(i, j int) bool {
	return m.sent.has(i) && m.stored.has(j) && m.sent.list[i].hash == m.stored.list[j].hash
}

// lastSharedReply finds the newest reply that both lists have in the same surroundings.
func (m *matcher) lastSharedReply() (i, j int, ok bool) {
	for m.sent.has(i) && m.sent.list[i].reply { // a prefill, which the model has not written
		i++
	}
	for ; i <= MaxInput && m.sent.has(i); i++ {
		if !m.sent.list[i].reply {
			continue
		}
		m.quotes = true
		best := 0
		for at := 0; best < certain && at < maxCompared && m.stored.has(at); at++ {
			if n := m.evidence(i, at); n > best {
				best, j = n, at
			}
		}
		// One equal message alone may be a coincidence, such as the reply "OK".
		if best > 1 {
			return i, j, true
		}
	}
	return 0, 0, false
}

// evidence counts the equal messages from i and j backwards.
func (m *matcher) evidence(i, j int) (n int) {
	newest := j == 0
	for ; n < certain && m.equal(i, j); n++ {
		i, j = i+1, j+1
		// A chat UI resends what it shows: no tool steps, but perhaps the texts beside the calls.
		if m.stored.has(j) && m.stored.list[j].step && m.sent.has(i) && !m.sent.list[i].step {
			for m.stored.has(j) && m.stored.list[j].step && m.maySkip() {
				j++
			}
			for m.sent.has(i) && m.sent.list[i].reply && !m.equal(i, j) && m.maySkip() {
				i++
			}
		}
		// The client may still have messages that were removed here.
		if before := m.stored.get(j); before != nil {
			for skip := min(before.hidden, certain); skip > 0 && m.sent.has(i) && !m.equal(i, j); skip-- {
				i++
			}
		}
	}
	if n > 0 && !m.sent.has(i) && (n > 1 || newest || !m.stored.has(j)) {
		return certain // the request begins there
	}
	return n
}

// maySkip counts a message that is passed over, and reports whether that is within maxSkipped.
func (m *matcher) maySkip() bool {
	m.skipped++
	return m.skipped <= maxSkipped
}

// sharedStart finds where the first messages of the request are stored, if they are. i and j are
// the entries before them.
func (m *matcher) sharedStart() (i, j int, ok bool) {
	i = m.sent.count(MaxInput + certain)
	if m.sent.has(i) {
		return 0, 0, false
	}
	// The application has stored the question itself.
	if n := m.overlap(i, 0); n > 0 {
		return i, n, true
	}
	// The newest exchange is that of a lost response, or of a reply that the client has aborted.
	replies := 0
	for replies < MaxInput && m.stored.has(replies) && m.stored.list[replies].reply {
		replies++
	}
	if n := m.overlap(i, replies); n > 0 && (m.Retry && m.onlyReplies(i-n) || !m.onlyReplies(i-n) && m.followsReply(replies+n)) {
		return i, replies + n, true
	}
	j = 0
	if m.quotes {
		j = m.stored.count(maxCompared)
	}
	return i, j, m.quotes && m.stored.get(j) != nil && !m.stored.has(j)
}

// onlyReplies reports whether the last n sent messages have no input. They are then a prefill.
func (m *matcher) onlyReplies(n int) bool {
	return !slices.ContainsFunc(m.sent.list[:n], func(e entry) bool { return !e.reply })
}

// followsReply reports whether stored entry j is a reply, or the start.
func (m *matcher) followsReply(j int) bool { return !m.stored.has(j) || m.stored.list[j].reply }

// overlap returns how many of the first of the count sent messages are stored right before the
// newest skip messages.
func (m *matcher) overlap(count, skip int) int {
	for n := count; n > 0; n-- {
		k := 0
		for k < n && m.equal(count-n+k, skip+k) {
			k++
		}
		if k == n && m.stored.get(skip+n) != nil {
			return n
		}
	}
	return 0
}

// extend moves from a pair of equal entries towards the newest, as long as both lists agree.
func (m *matcher) extend(i, j int) (int, int) {
	for erased := m.stored.get(j).erased; i > 0; i-- {
		switch {
		case m.equal(i-1, j-1):
			j--
			erased = m.stored.list[j].erased
		case erased > 0 && slices.ContainsFunc(m.sent.list[:i], func(e entry) bool { return e.reply }):
			erased-- // a stale copy of a purged message
		default:
			return i, j
		}
	}
	return i, j
}

// supersedes reports whether the request replaces the j stored messages after the shared ones. i is
// the number of its new messages.
func (m *matcher) supersedes(i, j int) bool {
	switch {
	case !slices.ContainsFunc(m.stored.list[:j], func(e entry) bool { return e.reply }):
		return false // another writer has added them
	case i == 0:
		return true // regenerate
	case m.Overlapped || !m.quotes:
		return false
	}
	// Another question, or the client's version of a reply. A reply that it leaves out stays.
	return !m.stored.list[j-1].reply || m.sent.list[i-1].reply
}
