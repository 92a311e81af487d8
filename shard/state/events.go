package state

import (
	"bytes"
	"strconv"

	"github.com/fastpaca/context-store/ring"
)

// EventKind is the type of an event.
type EventKind uint8

// The kinds of events. A newer node may relay others: they are EventOther here.
const (
	EventOther EventKind = iota
	EventMessage
	EventContext
	EventCompaction
	EventTombstoned
	EventReset
	EventGap
	EventEdit
	EventDraft // of a draft, which no log has: package httpd/draft makes these
	EventKinds // number of kinds
)

var eventNames = [EventKinds]string{"other", "message", "context", "compaction", "tombstoned", "reset", "gap", "edit", "draft"}

// String is the kind as the event's JSON spells it.
func (k EventKind) String() string { return eventNames[k] }

// Event holds the facts of an event that a stream needs, so that it need not read the JSON.
type Event struct {
	Kind    EventKind
	Last    bool   // the last message of its version
	Version uint64 // that the event belongs to; of a gap, the last version that it leaves out
	Seq     uint64 // of the message; of a gap, the first message after it
	Done    uint64 // with this event, all versions up to this one are delivered in full
}

// Cursor is a stream's place in a context: everything up to Version has been delivered, and possibly a
// part of the version after it. A stream that resumes starts with Cursor{Version: v}; one that wants live
// events only, with View.LiveCursor. The rest of the fields belong to NextEvent.
type Cursor struct {
	Version uint64

	next    uint64 // seq of the next message, 0 when only Version is known
	stage   eventStage
	closed  bool // tombstoned has been delivered
	pending pendingEvents
}

// pendingEvents is what follows the messages of a version, worked out when the last of them is delivered.
type pendingEvents struct {
	from, to uint64 // range of the compaction event
	used     uint64
}

type eventStage uint8

const (
	stageVersion    eventStage = iota // between versions
	stageMessages                     // cur.next is a message of Version+1
	stageCompaction                   // the compaction event of Version+1 is next
	stageContext                      // the context event of Version+1 is next
)

// LiveCursor is the place after everything that v holds.
func (v *View) LiveCursor() Cursor {
	h := &v.Header
	return Cursor{Version: h.Version, next: h.Last + 1}
}

// Delivered reports whether cur is past the last event of v.
func (v *View) Delivered(cur *Cursor) bool {
	return cur.Version == v.Version && cur.stage == stageVersion && (cur.closed || !v.Ext.Tombstoned)
}

// NextEvent appends the event that follows cur, as JSON, and moves cur past it. ok is false, and dst
// as it was, when v holds nothing more: the caller then waits for a wake, takes a new View, and goes on.
//
// The order within a version is: an edit event, if older messages were replaced or removed; its
// messages by seq; a compaction event, if it was a compaction or the policy cut the window; a
// context event. Events depend on versions only, not on when they are asked for, with one
// exception: needs_compaction and used_tokens are judged by the configuration, the usage reports and
// the summary of v. So a replay equals what a live stream delivered. Where it cannot:
//
//   - a cursor from the future, or versions that are no longer known (more than compactionsKept
//     compactions or tracesKept edits ago): one reset event with the current version, then live events;
//   - messages that left memory: one gap event, then the messages that are there. Its expected may name a
//     seq that the client has already (the seq is a lower bound when only the version is known), never
//     one after the first it lacks.
//
// The tombstoned event is the last one; after it NextEvent returns false for ever.
func (v *View) NextEvent(dst []byte, cur *Cursor, includeMessages bool) (out []byte, e Event, ok bool) {
	h := &v.Header
	// Bounded: stageVersion enters a stage that has an event, and only for a message in memory.
	for {
		switch cur.stage {
		case stageVersion:
			if out, e, ok = v.enterVersion(dst, cur); ok || cur.stage == stageVersion {
				return out, e, ok
			}

		case stageMessages:
			if cur.next < h.First {
				cur.stage = stageVersion
				continue
			}
			seq := cur.next
			s := v.Slot(seq)
			if s.Flags&ring.FlagEnd != 0 {
				cur.pending = pendingEvents{used: s.Used}
				cur.stage = stageContext
				if s.Flags&ring.FlagCut != 0 {
					cur.pending.from, cur.pending.to = v.cutRange(cur.Version+1, s.LiveFrom)
					cur.stage = stageCompaction
				}
			}
			cur.next++
			e = Event{Kind: EventMessage, Last: s.Flags&ring.FlagEnd != 0, Version: s.Version, Seq: seq, Done: cur.Version}
			return v.appendMessageEvent(dst, s.Version, seq, includeMessages), e, true

		case stageCompaction:
			cur.stage = stageContext
			e = Event{Kind: EventCompaction, Version: cur.Version + 1, Done: cur.Version}
			return appendCompactionEvent(dst, e.Version, cur.pending.from, cur.pending.to), e, true

		case stageContext:
			cur.stage = stageVersion
			cur.Version++
			used := v.Ext.Usage.Theirs(cur.pending.used)
			dst = append(dst, `{"type":"context","version":`...)
			dst = strconv.AppendUint(dst, cur.Version, 10)
			dst = append(dst, `,"needs_compaction":`...)
			dst = strconv.AppendBool(dst, v.needsCompactionAt(cur.Version, cur.pending.used))
			dst = append(dst, `,"used_tokens":`...)
			dst = strconv.AppendUint(dst, used, 10)
			return append(dst, '}'), Event{Kind: EventContext, Version: cur.Version, Done: cur.Version}, true
		}
	}
}

// enterVersion goes on from the end of a version. It returns an event, or moves cur into the next
// version, or does neither: then there is nothing more.
func (v *View) enterVersion(dst []byte, cur *Cursor) (out []byte, e Event, ok bool) {
	h := &v.Header
	switch {
	case cur.Version > h.Version:
		return v.reset(dst, cur)
	case cur.Version == h.Version:
		if v.Ext.Tombstoned && !cur.closed {
			cur.closed = true
			return appendVersionEvent(dst, EventTombstoned, h.Version)
		}
		return dst, Event{}, false
	}
	if l := v.Ext.Edited; l != nil && cur.Version < l.Version {
		if cur.Version < l.Forgotten {
			return v.reset(dst, cur)
		}
		if out, e, ok = v.nextEdit(dst, cur); ok || cur.stage != stageVersion {
			return out, e, ok
		}
	}
	if c := v.Ext.compaction(cur.Version + 1); c != nil {
		cur.pending = pendingEvents{from: c.From, to: c.To, used: c.Used}
		cur.stage = stageCompaction
		return dst, Event{}, false
	}
	seq := v.AfterVersion(cur.Version)
	if (seq > h.First || seq == 1) && seq <= h.Last && v.Slot(seq).Version == cur.Version+1 {
		cur.next, cur.stage = seq, stageMessages
		return dst, Event{}, false
	}
	return v.lost(dst, cur)
}

// nextEdit moves cur into the next version, if an edit made it, and appends its edit event. ok is
// false if there is no event: new messages alone need none. cur stays where it is if the version is
// no edit's, or its messages have left memory: lost deals with those.
func (v *View) nextEdit(dst []byte, cur *Cursor) (_ []byte, _ Event, ok bool) {
	version := cur.Version + 1
	t := v.Ext.Edited.trace(version)
	if t == nil {
		return dst, Event{}, false
	}
	seq := v.AfterVersion(cur.Version)
	switch {
	case t.First == 0:
		cur.pending, cur.stage = pendingEvents{used: t.Used}, stageContext
	case t.First == seq && seq <= v.Last:
		cur.next, cur.stage = seq, stageMessages
	default:
		return dst, Event{}, false
	}
	if len(t.Gone)+len(t.Moved)+len(t.Erased) == 0 {
		return dst, Event{}, false
	}
	return t.appendEvent(dst), Event{Kind: EventEdit, Version: version, Done: cur.Version}, true
}

func (t *EditTrace) appendEvent(dst []byte) []byte {
	number := func(name string, n uint64) { dst = strconv.AppendUint(append(dst, name...), n, 10) }
	spans := func(name string, list []ring.Range) {
		dst = append(dst, name...)
		for i, r := range list {
			if i > 0 {
				dst = append(dst, ',')
			}
			number(`{"from_seq":`, r.From)
			number(`,"to_seq":`, r.To)
			dst = append(dst, '}')
		}
	}
	number(`{"type":"edit","version":`, t.Version)
	spans(`,"removed":[`, t.Gone)
	if len(t.Erased) > 0 {
		spans(`],"erased":[`, t.Erased)
	}
	dst = append(dst, `],"placed":[`...)
	for i, m := range t.Moved {
		if i > 0 {
			dst = append(dst, ',')
		}
		number(`{"seq":`, m.Seq)
		number(`,"at_seq":`, m.Place)
		dst = append(dst, '}')
	}
	return append(dst, `]}`...)
}

func (v *View) reset(dst []byte, cur *Cursor) ([]byte, Event, bool) {
	closed := cur.closed
	*cur = v.LiveCursor()
	cur.closed = closed
	return appendVersionEvent(dst, EventReset, cur.Version)
}

// lost deals with a version after cur.Version that cannot be delivered from its first message: a gap up
// to the oldest message in memory, or a reset where no gap explains it. It returns false if, on a closer
// look, nothing is missing; cur then stands at the message.
func (v *View) lost(dst []byte, cur *Cursor) (_ []byte, _ Event, said bool) {
	h := &v.Header
	edited := v.Ext.Edited
	if h.First <= 1 || h.First > h.Last || v.AfterVersion(cur.Version) != h.First {
		return v.reset(dst, cur)
	}
	if edited != nil && edited.Version > cur.Version {
		return v.reset(dst, cur) // a gap would hide which messages no longer count
	}
	if jumpedPast(cur.Version, v.Slot(h.First).Version) {
		return v.reset(dst, cur) // the cursor may be from before a restore
	}
	expected := cur.next
	if expected == 0 {
		// At least so many messages belong to versions up to the cursor's: every version that was not a
		// compaction has one or more.
		known := uint64(0)
		e := v.Ext
		for i := range e.Compactions {
			if e.Compactions[i].Version > cur.Version {
				known++
			}
		}
		expected = 1
		before := e.CompactionCount - known
		if edited != nil {
			before += edited.Bare
		}
		if before < cur.Version {
			expected += cur.Version - before
		}
	}
	first := v.Slot(h.First)
	if expected >= h.First {
		if first.Version == cur.Version+1 && expected == h.First {
			cur.next, cur.stage = h.First, stageMessages
			return dst, Event{}, false
		}
		return v.reset(dst, cur)
	}
	cur.Version, cur.next, cur.stage = first.Version-1, h.First, stageMessages
	dst = append(dst, `{"type":"gap","expected":`...)
	dst = strconv.AppendUint(dst, expected, 10)
	dst = append(dst, `,"actual":`...)
	dst = strconv.AppendUint(dst, h.First, 10)
	return append(dst, '}'), Event{Kind: EventGap, Version: cur.Version, Seq: h.First, Done: cur.Version}, true
}

// cutRange is the range of the compaction event for a cut that the policy made at version: from where the
// window began before it, up to where it begins since.
func (v *View) cutRange(version, liveFrom uint64) (from, to uint64) {
	h := &v.Header
	to = liveFrom - 1
	first := v.AfterVersion(version - 1)
	switch {
	case first > h.First:
		before := v.Slot(first - 1)
		from = first // a compaction lies between: it left nothing live
		if before.Version == version-1 {
			from = before.LiveFrom
		}
	case first == 1:
		from = 1
	default:
		from = 1 // what came before is not in memory: everything up to to is out of the window
	}
	if from > to {
		// Only messages before the live ones went: what the last compaction had put there.
		from = to
		list := v.Ext.Compactions
		for i := len(list) - 1; i >= 0; i-- {
			if list[i].Version < version {
				from = min(from, list[i].From)
				break
			}
		}
	}
	return max(from, 1), max(to, 1)
}

func (v *View) appendMessageEvent(dst []byte, version, seq uint64, include bool) []byte {
	dst = append(dst, `{"type":"message","version":`...)
	dst = strconv.AppendUint(dst, version, 10)
	dst = append(dst, `,"seq":`...)
	dst = strconv.AppendUint(dst, seq, 10)
	if include {
		dst = append(dst, `,"message":`...)
		dst = v.AppendMessages(dst, seq, seq)
	}
	return append(dst, '}')
}

func appendCompactionEvent(dst []byte, version, from, to uint64) []byte {
	dst = append(dst, `{"type":"compaction","version":`...)
	dst = strconv.AppendUint(dst, version, 10)
	dst = append(dst, `,"range":{"from_seq":`...)
	dst = strconv.AppendUint(dst, from, 10)
	dst = append(dst, `,"to_seq":`...)
	dst = strconv.AppendUint(dst, to, 10)
	return append(dst, `}}`...)
}

// appendVersionEvent appends an event that says nothing but its kind and version.
func appendVersionEvent(dst []byte, kind EventKind, version uint64) ([]byte, Event, bool) {
	dst = append(dst, `{"type":"`...)
	dst = append(dst, kind.String()...)
	dst = append(dst, `","version":`...)
	dst = strconv.AppendUint(dst, version, 10)
	return append(dst, '}'), Event{Kind: kind, Version: version, Done: version}, true
}

// ParseEvent reads an event that another node encoded. Its Done and Last are not in the JSON: done is
// the first, Last stays false. ok is false if a member is missing that every event of this kind has.
func ParseEvent(event []byte, done uint64) (e Event, ok bool) {
	rest, ok := bytes.CutPrefix(event, []byte(`{"type":"`))
	if !ok {
		return e, false
	}
	name, rest, _ := bytes.Cut(rest, []byte{'"'})
	e = Event{Version: done, Done: done}
	for k := EventMessage; k < EventKinds; k++ {
		if string(name) == eventNames[k] {
			e.Kind = k
		}
	}
	version, rest, hasVersion := cutNumber(rest, `,"version":`)
	if hasVersion {
		e.Version = version
	}
	switch e.Kind {
	case EventOther, EventDraft:
		return e, true
	case EventMessage:
		e.Seq, _, ok = cutNumber(rest, `,"seq":`)
		return e, ok && hasVersion
	case EventGap:
		_, rest, _ = cutNumber(rest, `,"expected":`)
		e.Seq, _, ok = cutNumber(rest, `,"actual":`)
		return e, ok
	}
	return e, hasVersion
}

// cutNumber reads the digits after head, with which b has to begin.
func cutNumber(b []byte, head string) (n uint64, rest []byte, ok bool) {
	if len(b) <= len(head) || string(b[:len(head)]) != head {
		return 0, b, false
	}
	rest = b[len(head):]
	for len(rest) > 0 && rest[0] >= '0' && rest[0] <= '9' {
		n, rest, ok = n*10+uint64(rest[0]-'0'), rest[1:], true
	}
	return n, rest, ok
}
