package stream

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/httpd/untrusted"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/turn/record"
)

// Guard limits the events of a stream to those that a token may see. Each event is judged by a
// state of the context that is at least as new as the event.
type Guard struct {
	// Pairs are metadata that the context must have. The stream ends before the first event
	// that was written after it lost them.
	Pairs []state.Pair
	// Incarnation, unless it is empty, ends the stream before any event of a later context with the
	// same id and Pairs.
	Incarnation string
	// Shows selects the messages whose events are sent, among those that are not removed. nil
	// sends all.
	Shows func(message []byte) bool
	// Bare removes the message from each event after Shows has seen it. Shows needs
	// Params.Include.
	Bare bool
	// Remote reads the context from its leader, for a node without a replica.
	Remote func() (Snapshot, bool)
}

// Snapshot is the part of a context's state that a Guard needs.
type Snapshot struct {
	Version  uint64
	Metadata []byte
	Edits    *ring.Edits
	// Incarnation is needed only if the Guard has one.
	Incarnation string
}

// nextEvent appends the next event for the client to dst.
func (s *Stream) nextEvent(dst []byte) (out []byte, e state.Event, ok bool) {
	if s.params.Guard == nil {
		return s.nextUnguarded(dst)
	}
	for at := len(dst); ; dst = out[:at] {
		if out, e, ok = s.nextUnguarded(dst); !ok {
			return out, e, false
		}
		if !s.mayContinue(e) {
			return out[:at], e, false
		}
		if e.Kind == state.EventContext {
			s.skipped = 0 // the version has ended, perhaps with hidden messages
		}
		if e.Kind != state.EventMessage || s.params.Guard.Shows == nil {
			return out, e, true
		}
		if event, visible := s.filter(out[at:], e.Seq); visible {
			return out[:at+len(event)], e, true
		}
		// SSE ids count hidden messages too, so that a client resumes at the right one.
		s.skipped++
	}
}

// mayContinue reports whether the client may still read the context at an event. If not, it has
// ended the stream.
func (s *Stream) mayContinue(e state.Event) bool {
	g := s.params.Guard
	switch {
	case g == nil || e.Kind == state.EventTombstoned:
		return true
	case e.Kind == state.EventDraft: // has no version, so an earlier state proves nothing
		if len(g.Pairs) == 0 {
			return true
		}
	case e.Kind == state.EventReset: // may be of another context with this id, whose versions begin again
	case s.judged && e.Version <= s.seen.Version:
		return true
	}
	if s.seen, s.judged = s.snapshot(); !s.judged {
		s.end(causeLost)
		return false
	}
	filter := state.Filter{Pairs: g.Pairs}
	isReplaced := g.Incarnation != "" && g.Incarnation != s.seen.Incarnation
	s.judged = !isReplaced && filter.Takes(&state.Change{Now: s.seen.Metadata})
	if !s.judged {
		s.end(causeOver)
	}
	s.seen.Metadata = nil // a sleeping stream should not keep it in memory
	return s.judged
}

func (s *Stream) snapshot() (Snapshot, bool) {
	var source Source
	switch f := s.feed.(type) {
	case *localFeed:
		source = f.source
	case *draftFeed:
		source = f.source
	}
	if source == nil {
		return s.params.Guard.Remote()
	}
	// The feed may not have noticed yet that the context was evicted, loaded and changed.
	for next := source.Successor(); next != nil; next = next.Successor() {
		source = next
	}
	var v state.View
	source.View(&v)
	now := Snapshot{Version: v.Version, Metadata: v.Ext.Metadata, Edits: v.Ext.Edits}
	if s.params.Guard.Incarnation != "" { // it allocates
		now.Incarnation = store.Incarnation(&v)
	}
	return now, true
}

// filter reports whether the client may see a message event, and returns it as the client has asked
// for it. It changes the event in place.
func (s *Stream) filter(event []byte, seq uint64) (_ []byte, visible bool) {
	if _, live := s.seen.Edits.Place(seq); !live {
		return nil, false
	}
	g := s.params.Guard
	for m := jsonscan.Object(event, 0); m.Next(); {
		if !jsonscan.Equal(m.Key(), "message") {
			continue
		}
		message := m.Value()
		visible = g.Shows(message)
		if g.Bare {
			event = slices.Delete(event, m.KeyStart()-len(","), m.Start()+len(message))
		} else if stripped := untrusted.Strip(message); len(stripped) < len(message) {
			event = slices.Replace(event, m.Start(), m.Start()+len(message), stripped...)
		}
		return event, visible
	}
	return nil, false
}

// hideDeleted removes side requests and deleted contexts from a page of a feed. A client that may
// have listed a deleted one learns that it has left, and nothing else about it.
func hideDeleted(items []state.Change, fromStart bool) []state.Change {
	deleted := func(c state.Change) bool { return bytes.HasPrefix(c.Event, []byte(`{"type":"deleted"`)) }
	items = slices.DeleteFunc(slices.Clone(items), func(c state.Change) bool { return record.IsSideRequest(c.Now) })
	if fromStart {
		return slices.DeleteFunc(items, deleted)
	}
	for i, c := range items {
		if deleted(c) {
			items[i].Event = append(jsonscan.AppendQuoted([]byte(`{"type":"left","id":`), c.ID), '}')
		}
	}
	return items
}
