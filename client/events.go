package client

import (
	"context"
	"encoding/json"
	"fmt"
	"iter"
	"net/url"
	"slices"
	"strconv"
	"strings"
)

// EventsOptions choose events of a conversation. Zero values are the defaults.
type EventsOptions struct {
	// After begins behind a version of the conversation, such as that of a [Page]. 0 is the
	// beginning of the conversation. Default: now.
	After *int64
	// Cursor begins behind an event, also after a restart of the application. It is the
	// Event.Cursor of that event, and goes before After.
	Cursor string
	// Drafts adds answers that are being written.
	Drafts bool
	// WithoutMessages leaves out Event.Message.
	WithoutMessages bool
}

// EventType says what an event tells.
type EventType string

// Types of events.
const (
	// EventMessage: a new message. It takes the place of the draft Event.Draft, if there is one.
	EventMessage EventType = "message"
	// EventEdit: the messages Removed no longer count. Of the new ones that follow, those Placed
	// stand at the place of an older one.
	EventEdit EventType = "edit"
	// EventDraft: a piece of an answer that is being written, or its end. The text of the draft Key
	// is what you have up to Offset, and then Text. One that was aborted may go on later.
	EventDraft EventType = "draft"
	// EventCompaction: the messages Range left the window.
	EventCompaction EventType = "compaction"
	// EventContext ends the events of a version.
	EventContext EventType = "context"
	// EventTombstoned: the conversation was deleted. It is the last event.
	EventTombstoned EventType = "tombstoned"
	// EventReset: events before this one are missing, since the cursor was too old. Read the
	// history again.
	EventReset EventType = "reset"

	eventGap EventType = "gap" // old messages are not in memory: fill reads them
)

// Event is something that happened to a conversation. Its Type says which fields it has.
type Event struct {
	Type EventType `json:"type"`
	// Version is that of the conversation. Old messages, which the store reads from disk, have 0.
	Version int64  `json:"version"`
	Cursor  string `json:"-"` // for EventsOptions

	// Of EventMessage.
	Seq     int64    `json:"seq"`
	Message *Message `json:"message"`
	Draft   string   `json:"draft"`

	// Of EventDraft.
	Key    string            `json:"key"`
	Offset int64             `json:"offset"`
	Text   string            `json:"text"`
	Chunks []json.RawMessage `json:"chunks"` // in place of Text: of the AI SDK
	Ended  string            `json:"ended"`  // "aborted", "stopped" or "saved"

	// Of EventEdit.
	Removed []Range  `json:"removed"`
	Erased  []Range  `json:"erased"` // purged messages
	Placed  []Placed `json:"placed"`

	// Of EventCompaction.
	Range Range `json:"range"`

	// Of EventContext.
	NeedsCompaction bool  `json:"needs_compaction"`
	UsedTokens      int64 `json:"used_tokens"`
}

// Range are the messages from one seq to another, both included.
type Range struct {
	FromSeq int64 `json:"from_seq"`
	ToSeq   int64 `json:"to_seq"`
}

// Placed is a message that stands where an older one stood.
type Placed struct {
	Seq   int64 `json:"seq"`
	AtSeq int64 `json:"at_seq"`
}

// Events follows the conversation: each message once and in order, whatever happens to connections
// and nodes. The loop ends when the conversation is deleted, when ctx ends, and after an error that
// another attempt would not mend. opts may be nil.
func (c *Conversation) Events(ctx context.Context, opts *EventsOptions) iter.Seq2[Event, error] {
	return func(yield func(Event, error) bool) {
		f := &eventFollower{conversation: c, yield: yield}
		if opts != nil {
			f.opts = *opts
		}
		err := f.begin(ctx)
		if err == nil {
			err = c.client().follow(ctx, f)
		}
		if err != nil {
			yield(Event{}, err)
		}
	}
}

// eventFollower follows a conversation over all connections. It leaves out the events that come
// again after a cut.
type eventFollower struct {
	conversation *Conversation
	opts         EventsOptions
	yield        func(Event, error) bool

	at     place
	cursor string  // to begin with, if it is one of the server's; empty from the first event on
	drafts []Event // the newest event of each that is being written

	reconnected bool
	resumes     bool // the first events of a connection may be known
	known       place
	others      int // edits and compactions of known that came again
}

// begin finds the place of the first event.
func (f *eventFollower) begin(ctx context.Context) error {
	switch {
	case f.opts.Cursor != "":
		var ok bool
		if f.at, ok = parsePlace(f.opts.Cursor); !ok {
			f.cursor = f.opts.Cursor
		}
		f.resumes, f.known = ok, f.at
	case f.opts.After != nil:
		f.at.version = *f.opts.After
	default: // a connection that breaks before the first event must not lose what comes then
		info, err := f.conversation.Info(ctx)
		if err != nil {
			return err
		}
		f.at = place{version: info.Version, seq: info.LastSeq}
	}
	return nil
}

func (f *eventFollower) request() Request {
	cursor := f.cursor
	if cursor == "" {
		cursor = strconv.FormatInt(f.at.version, 10)
	}
	query := url.Values{"cursor": {cursor}}
	if f.opts.Drafts {
		query.Set("drafts", "true")
	}
	if f.opts.WithoutMessages {
		query.Set("include_messages", "false")
	}
	return Request{Path: f.conversation.path("/events"), Query: query}
}

// connected prepares for what comes again. Drafts come again from their beginning. Nobody tells of
// those that ended meanwhile, so all count as aborted until they come.
func (f *eventFollower) connected() error {
	if f.reconnected {
		f.resumes, f.known, f.others = true, f.at, 0
	}
	f.reconnected = true
	drafts := f.drafts
	f.drafts = nil
	for _, d := range drafts {
		end := d.Offset + int64(len(d.Text)+len(d.Chunks))
		if err := f.give(Event{Type: EventDraft, Key: d.Key, Offset: end, Ended: "aborted"}); err != nil {
			return err
		}
	}
	return nil
}

func (f *eventFollower) event(ctx context.Context, _ string, data []byte) error {
	var got struct {
		Event
		Expected int64 `json:"expected"` // of a gap, as is Actual
		Actual   int64 `json:"actual"`
	}
	if err := json.Unmarshal(data, &got); err != nil {
		return fmt.Errorf("fastpaca: an event cannot be read: %.200q: %w", data, err)
	}
	e := got.Event
	if e.Type == eventGap {
		return f.fill(ctx, got.Expected, got.Actual)
	}
	if f.has(&e) {
		return nil
	}
	f.cursor = ""
	f.at.advance(&e)
	f.noteDraft(&e)
	return f.give(e)
}

func (f *eventFollower) give(e Event) error {
	e.Cursor = f.at.String()
	if !f.yield(e, nil) || e.Type == EventTombstoned {
		return errDone
	}
	return nil
}

// noteDraft keeps the list of drafts that are being written.
func (f *eventFollower) noteDraft(e *Event) {
	key := e.Draft
	if e.Type == EventDraft {
		key = e.Key
	}
	if key == "" {
		return
	}
	f.drafts = slices.DeleteFunc(f.drafts, func(d Event) bool { return d.Key == key })
	if e.Type == EventDraft && e.Ended == "" {
		f.drafts = append(f.drafts, Event{Key: key, Offset: e.Offset, Text: e.Text, Chunks: e.Chunks})
	}
}

// has says whether e came before the cut.
func (f *eventFollower) has(e *Event) bool {
	if !f.resumes || e.Type == EventDraft {
		return false
	}
	switch e.Type {
	case EventMessage:
		if e.Seq <= f.known.seq {
			return true
		}
	case EventEdit, EventCompaction:
		if e.Version == f.known.version+1 && f.others < f.known.others {
			f.others++
			return true
		}
	}
	f.resumes = false
	return false
}

// fill reads messages that have left the server's memory, from expected to before actual.
func (f *eventFollower) fill(ctx context.Context, expected, actual int64) error {
	from := max(expected, f.at.seq+1)
	if from >= actual {
		return nil
	}
	for m, err := range f.conversation.Messages(ctx, &HistoryOptions{Log: true, From: from, PageSize: fillPage}) {
		if err != nil && passes(err) {
			return &lostError{node: "the store", err: err} // follow goes on from f.at
		}
		if err != nil {
			return err
		}
		if m.Seq >= actual {
			break
		}
		f.at.seq = m.Seq
		e := Event{Type: EventMessage, Seq: m.Seq}
		if !f.opts.WithoutMessages {
			e.Message = &m
		}
		if err := f.give(e); err != nil {
			return err
		}
	}
	return nil
}

const fillPage = 1000

// place is a place in the events of a conversation: behind all of version, and in the version after
// it behind the message seq and so many edits and compactions. The events of a version are the same
// on every node.
type place struct {
	version, seq int64
	others       int
}

// advance moves p behind e.
func (p *place) advance(e *Event) {
	enter := func() {
		if e.Version-1 != p.version {
			p.version, p.others = e.Version-1, 0
		}
	}
	switch e.Type {
	case EventMessage:
		enter()
		p.seq = e.Seq
	case EventEdit, EventCompaction:
		enter()
		p.others++
	case EventContext:
		p.version, p.others = e.Version, 0
	case EventReset:
		*p = place{version: e.Version}
	}
}

// String is the cursor.
func (p place) String() string { return fmt.Sprintf("%d.%d.%d", p.version, p.seq, p.others) }

// parsePlace reads a cursor, or a version.
func parsePlace(cursor string) (p place, ok bool) {
	var numbers [3]int64
	parts := strings.Split(cursor, ".")
	if len(parts) != 1 && len(parts) != len(numbers) {
		return p, false
	}
	for i, part := range parts {
		n, err := strconv.ParseInt(part, 10, 64)
		if err != nil || n < 0 {
			return p, false
		}
		numbers[i] = n
	}
	return place{version: numbers[0], seq: numbers[1], others: int(numbers[2])}, true
}
