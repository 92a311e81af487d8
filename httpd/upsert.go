package httpd

import (
	"encoding/json"
	"slices"

	"github.com/fastpaca/context-store/httpd/body"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window"
)

// Why an upsert skipped a message that is not in the live view.
const (
	reasonRemoved = "removed"
	reasonPurged  = "purged"
)

// found is what an upsert has found under the id of one message.
type found struct {
	seq    uint64 // 0: nothing
	tokens uint32
	live   bool
	same   bool   // the live message stays as it is
	reason string // why the message is not stored again; "": it may be
	// inSummary: only the summary has the id, and its message is replaced.
	inSummary bool
}

// upsert plans to put each message of the body in the place of the one with its id, or at the end
// if there is none. Unchanged messages cost nothing. With whole, the body may be a stale copy of a
// chat, which must not bring back what was deleted since.
func (e *editing) upsert(b *body.Edit, whole bool) (ok bool) {
	e.guard(b)
	p := &e.w.parser
	for i := range p.Len() {
		seq, stored, ok := e.find(e.sentID(i))
		if !ok {
			return false
		}
		f := found{seq: seq, live: seq > 0}
		f.tokens, _, _ = state.StoredFacts(stored)
		switch {
		case !f.live:
		case idOf(stored) != "":
			f.same = b.Skip || e.same(i, stored)
		case roleOf(stored) != string(p.Role(i)):
			f = found{} // the id only looks like one that the server made up
		default:
			if f.same, ok = e.beginsGroup(seq); !ok {
				return false
			}
			f.same = f.same || b.Skip
		}
		e.found = append(e.found, f)
	}
	if whole && !e.markDeleted(b.HasIfVersion) {
		return false
	}
	for i := range e.found {
		switch f := &e.found[i]; {
		case f.same || f.reason != "":
		case !whole && !f.live && len(e.summary.named(e.sentID(i))) > 0:
			p.Count(i)
			f.tokens, _ = p.Tokens(i)
			f.inSummary = true
			e.summary.put(e.summary.named(e.sentID(i)), p.Message(i))
		default:
			if e.write(i, f.seq); f.live && !e.editCopy(e.summary, f.seq, p.Message(i)) {
				return false
			}
		}
	}
	// With a key, the shard has to remember the request even if it changes nothing.
	e.none = len(e.sent) == 0 && !e.found[0].inSummary && e.key == nil
	return true
}

// sentID returns the id of message i of the body.
func (e *editing) sentID(i int) string { return string(jsonscan.Text(nil, e.w.parser.ID(i))) }

// roleOf returns the role of a stored message, "" if it has none.
func roleOf(stored []byte) string {
	var m struct{ Role string }
	if json.Unmarshal(stored, &m) != nil {
		return ""
	}
	return m.Role
}

// beginsGroup reports whether the live message seq has a tool call whose result is a message of its
// own. format=ai-sdk shows both as one message under a made-up id, and saving that in place of the
// first would leave the result twice.
func (f *finder) beginsGroup(seq uint64) (group, ok bool) {
	v := &f.w.view
	place, _ := v.Ext.Edits.Place(seq)
	next := v.Ext.Edits.Up(place + 1)
	if next > v.Last {
		return false, true
	}
	stored, ok := f.message(v.Ext.Edits.Shown(next))
	var m message.Message
	if !ok || m.Read(stored) != nil {
		return false, ok
	}
	_, tools, _ := ring.ScanAux(window.AppendFacts(nil, &m, nil))
	return tools&ring.FlagToolResult != 0 && tools&ring.FlagToolCall == 0, true
}

// same reports whether message i of the body is what is stored already.
func (e *editing) same(i int, stored []byte) bool {
	p := &e.w.parser
	if tokens, counted := p.Tokens(i); !counted {
		if before, _, _ := state.StoredFacts(stored); before != tokens {
			return false
		}
	}
	fields := p.Message(i).Fields
	return state.SameContent(stored, fields) || sameMessage(stored, fields)
}

// markDeleted gives a reason to the messages of the body that were deleted and must stay so. A
// purged message never returns. A removed one returns, at the end, only where that keeps the order
// of the body, as after a pop or a clear. With the chat m1 m2 m3:
//
//	since then             upsert of m1 m2 m3
//	m1 was removed         skips m1: it would follow m3
//	m3 was removed         adds m3 again
//	m3 became m3b          skips m3: the client has not seen m3b
//
// current says that the client has seen the newest version, which settles the last case. If ok is
// false the error response is written.
func (e *editing) markDeleted(current bool) (ok bool) {
	v := &e.w.view
	edits := v.Ext.Edits
	if edits.Empty() {
		return true
	}
	lastLive, newest, sawNewest := -1, edits.Shown(edits.Down(v.Last)), false
	for i, f := range e.found {
		if f.live {
			lastLive, sawNewest = i, sawNewest || f.seq == newest
		}
	}
	isChat := lastLive >= 0 // rather than a few messages to add
	for i := range e.found {
		f := &e.found[i]
		if f.live {
			continue
		}
		if f.seq = v.PurgedSeq([]byte(e.sentID(i))); f.seq > 0 {
			f.reason = reasonPurged
			continue
		}
		first, last, ok := e.everHad(e.sentID(i))
		if !ok {
			return false
		}
		if last == 0 {
			if last, _, ok = e.generated(e.sentID(i)); !ok {
				return false
			} else if _, live := edits.Place(last); live || ring.Overlap(v.Ext.Erased, last, last) {
				last = 0
			}
			first = last
		}
		if last == 0 && i < lastLive {
			if f.seq = e.purgedBetween(i); f.seq > 0 {
				f.reason = reasonPurged
			}
		}
		// After an edit of the first question, nothing of a stale chat is live.
		isChat = isChat || i == 0 && len(e.found) > 1 && first == edits.Range(0).From
		stale := last > 0 && i < lastLive
		if last > 0 && !stale && isChat && !current && !sawNewest && newest > 0 {
			if stale, ok = e.cameAfter(newest, first); !ok {
				return false
			}
		}
		if stale {
			f.seq, f.reason = last, reasonRemoved
		}
	}
	return true
}

// purgedBetween returns a purged message with an unknown id that stood between the live neighbors
// of message i of the body, 0 if there is none. The id is unknown if an older version purged it, or
// the context was imported since. A live message must follow i.
func (e *editing) purgedBetween(i int) uint64 {
	v := &e.w.view
	if len(v.Ext.Erased) == 0 {
		return 0
	}
	from, to := uint64(0), uint64(0)
	for k := i - 1; k >= 0 && from == 0; k-- {
		if e.found[k].live {
			from, _ = v.Ext.Edits.Place(e.found[k].seq)
		}
	}
	next := slices.IndexFunc(e.found[i:], func(f found) bool { return f.live })
	to, _ = v.Ext.Edits.Place(e.found[i+next].seq)
	for _, r := range v.Ext.Erased {
		if r.To > from && r.From < to &&
			!slices.ContainsFunc(v.Ext.PurgedIDs, func(p state.PurgedMessageID) bool { return p.Seq == r.To }) {
			return r.From
		}
	}
	return 0
}

// everHad returns the oldest and the newest message of the log with this id, 0 if there is none.
func (f *finder) everHad(id string) (first, last uint64, ok bool) {
	seqs, ok := f.under(id, func(uint64) bool { return true })
	if len(seqs) == 0 {
		return 0, 0, ok
	}
	return seqs[0].From, seqs[len(seqs)-1].To, ok
}

// cameAfter reports whether the message seq joined the chat after the message other did. One that
// was replaced or added again counts from the first use of its id.
func (f *finder) cameAfter(seq, other uint64) (after, ok bool) {
	stored, ok := f.message(seq)
	if id := idOf(stored); ok && id != "" {
		seq, _, ok = f.everHad(id)
	}
	return seq > other, ok
}
