package stream

import (
	"math"

	"github.com/fastpaca/context-store/shard/state"
)

// feed is the source of a stream's events: this node's replica of the context (localFeed), or
// another node that has one (relayFeed). A stream outlives its feeds: when one is lost, the next
// begins after the last version that was delivered in full, and resumer leaves out the events after
// it that the client has.
//
// Only the stream's goroutine calls the methods. close of a feed that was never started is open to
// all.
type feed interface {
	// start makes the feed signal wake whenever there may be something new, from now on.
	start(wake chan struct{})
	// look takes in new events. It returns false if the feed is lost; next then gives at most what
	// it had.
	look() bool
	// next appends the next event to dst. ok is false, and dst as it was, if there is none until
	// look.
	next(dst []byte) (out []byte, e state.Event, ok bool)
	// rest gives up what look took in, so that a stream that sleeps or is blocked keeps no pages in
	// memory.
	rest()
	// head returns the latest version of the context, 0 if the feed does not know it.
	head() uint64
	close()
}

// Source is a context that a stream reads from the memory of this node. *state.Context is one.
type Source interface {
	View(*state.View)
	Subscribe(wake chan<- struct{})
	Unsubscribe(wake chan<- struct{})
	// Keyed returns what was written under the Idempotency-Key with this hash.
	Keyed(key [16]byte) (state.Keyed, bool)
	// Replaced says whether the context was evicted or loaded, or its shard has got another state.
	// Without a Successor it has to be looked up again.
	Replaced() bool
	Successor() *state.Context
}

// resubscribe moves a subscription to the successor of its context, and returns that.
func resubscribe(wake chan struct{}, old Source, successor *state.Context) Source {
	successor.Subscribe(wake)
	old.Unsubscribe(wake)
	lookAgain(wake) // the successor may have changed before the subscription
	return successor
}

// lookAgain keeps a stream from sleeping before its next look.
func lookAgain(wake chan struct{}) {
	select {
	case wake <- struct{}{}:
	default:
	}
}

// localFeed reads from the memory of this node.
type localFeed struct {
	stream  *Stream // see startFeed
	source  Source
	include bool // message events carry the message
	cursor  state.Cursor
	view    state.View
	wake    chan struct{}
	lost    bool // view may have messages that were purged since
}

// newLocalFeed begins after p.Version, or with the next event. It returns the version after which
// it begins.
func newLocalFeed(source Source, p *Params) (f *localFeed, version uint64) {
	f = &localFeed{source: source, include: p.Include}
	source.View(&f.view)
	defer f.view.Reset()
	f.cursor = f.view.LiveCursor()
	version = f.cursor.Version
	if p.Resume {
		f.cursor, version = state.Cursor{Version: p.Version}, p.Version
		if p.mayBeOfPurged(&f.view) {
			f.cursor.Version = math.MaxUint64 // like any unknown version, it gets a reset
		}
	}
	p.incarnation = f.view.Ext.Born + 1
	return f, version
}

// mayBeOfPurged reports whether the position in p may belong to a purged context that had the id of
// v. Versions restart at 0, so such a client would silently miss the first messages.
func (p *Params) mayBeOfPurged(v *state.View) bool {
	switch {
	case p.incarnation != 0:
		return p.incarnation != v.Ext.Born+1
	case p.Version == 0 && p.Skip == 0, p.Version > v.Ext.PriorVersion, v.Ext.PriorVersion == 0:
		return false
	}
	// A client that has just read the history passes the current version. A reset would make it
	// read and connect again, for ever.
	return p.Reconnect || p.Closed || p.Version != v.Version
}

func (f *localFeed) start(wake chan struct{}) {
	f.wake = wake
	f.source.Subscribe(wake)
}

func (f *localFeed) look() bool {
	if f.lost {
		return f.lose()
	}
	// Bounded: it repeats only if the context was evicted or loaded meanwhile.
	for {
		// The view must come last: one of a replaced context is complete, and all later events are in
		// its successor. A later replacement wakes the stream again.
		replaced := f.source.Replaced()
		f.source.View(&f.view)
		if !replaced {
			return true
		}
		successor := f.source.Successor()
		if successor == nil {
			return f.lose()
		}
		if !f.view.Delivered(&f.cursor) {
			if !successor.Replaced() {
				// It is a placeholder, without messages. The stream looks again when it has sent these.
				lookAgain(f.wake)
				return true
			}
			// The context is back in memory, where a purge may have changed the messages still to be sent.
			successor = successor.Successor()
			if successor == nil || !successor.HasMessages() {
				return f.lose()
			}
		}
		f.source = resubscribe(f.wake, f.source, successor)
	}
}

// lose ends the events of f, and returns the result of look.
func (f *localFeed) lose() bool {
	f.lost = true
	lookAgain(f.wake) // the look after a blocked write does not replace the feed
	return false
}

func (f *localFeed) next(dst []byte) (out []byte, e state.Event, ok bool) {
	if f.lost || f.include && !f.makeRoom(dst) {
		return dst, e, false
	}
	return f.view.NextEvent(dst, &f.cursor, f.include)
}

// makeRoom takes the room for the next event, and reports whether the feed goes on. It uses the spare capacity of dst.
func (f *localFeed) makeRoom(dst []byte) bool {
	// Bounded: it repeats only if a larger message has become the next one during the wait.
	for {
		ahead := f.cursor
		_, e, ok := f.view.NextEvent(dst, &ahead, false)
		if !ok || e.Kind != state.EventMessage {
			return true
		}
		size := f.view.MessagesLen(e.Seq, e.Seq)
		if size <= freeEvent {
			return true
		}
		share := &f.stream.share
		if eventCopies*size <= share.Size() {
			return true // it has just waited, or the previous message was left out
		}
		share.Release()
		f.rest() // a purge may change the message during the wait
		if !f.stream.awaitRoom(share, size, nil) {
			return f.lose()
		}
		if !f.look() {
			return false
		}
	}
}

func (f *localFeed) rest() { f.view.Reset() }

func (f *localFeed) head() uint64 {
	f.source.View(&f.view)
	now := f.view.LiveCursor().Version
	f.view.Reset()
	return now
}

func (f *localFeed) close() {
	if f.wake != nil {
		f.source.Unsubscribe(f.wake)
		f.wake = nil
	}
}
