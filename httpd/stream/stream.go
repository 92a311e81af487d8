// Package stream serves the events of contexts to clients, as Server-Sent Events or over a
// WebSocket, and to other nodes, as relays.
//
// Streams are pulled, not pushed. A stream is a cursor and a wake channel with one slot. Its
// goroutine takes a View of the context, sends the events after the cursor until there are none,
// and sleeps until the shard signals a change. So no queue can overflow, a writer never waits for a
// reader, and replay and live events take the same path: no event can be lost or doubled between
// the two.
//
//	shard loop ── publish ──> hub ── wake (1 slot, never blocks) ──> stream goroutine ──> socket
//	                                                                   View, NextEvent
//	                                         reader goroutine <── pong, close, EOF ── socket
//
// A stream costs two goroutines and the kernel's buffers. Its own buffers are pooled, and held only
// while it sends.
//
// In a cluster a stream reads from the replica of the node that its client is connected to, even
// where another node leads the shard: a new leader does not disturb it. A node without a replica
// relays the stream from a node that has one, with one more goroutine (relay_feed.go). When either
// is lost, the stream goes on from another replica (feed.go).
package stream

import (
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/httpd/draft"
	"github.com/fastpaca/context-store/internal/quota"
)

// Params is a client's request for a stream.
type Params struct {
	Resume  bool   // begin after Version; otherwise with the next event
	Version uint64 // the last version that the client has in full
	Skip    int    // messages of the version after it that the client has, too; its compaction event counts as one
	Closed  bool   // the client has seen the tombstone that followed Version
	Include bool   // message events carry the message
	Drafts  bool   // answers that are being written, too
	Draft   string // for ServeUI: the key of the one draft that the client wants, and nothing else

	// Reconnect says that the position comes from Last-Event-ID, and not from a recent read.
	Reconnect bool

	Client Client
	Guard  *Guard // nil: the client may see every event

	incarnation uint64 // state.Ext.Born + 1 of the context that the stream has read; 0: none yet
	draftsOnly  bool   // for another node
}

// Client is what the transports have to know of a client.
type Client struct {
	Head    string // lines that the head of an SSE answer has in addition
	Chunked bool   // it speaks HTTP/1.1
	KeepsOn bool   // it may send its next request over the same connection
	Deflate bool   // it takes compressed WebSocket messages
	Share   Share
	Caller  quota.Caller // whose room its large events take
}

// Share limits the streams of one owner. The zero Share is unlimited.
type Share struct {
	Owner string
	Max   int
}

// Deflates says whether messages to a WebSocket client are compressed: the handshake has to say so.
func (s *Stream) Deflates() bool { return s.params.Client.Deflate }

// Stream is one subscriber, from its request to the end of its connection.
type Stream struct {
	set    *Set
	opt    *Options
	kind   Kind
	id     string    // of the context
	many   *manyFeed // feed, if it is one of many contexts
	opened time.Time
	params Params // of the request; Resume and Version are brought up to date for each feed

	// The next fields belong to the stream's goroutine, once it has begun.
	feed     feed
	attached time.Time // when it got this feed
	lost     time.Time // when it lost the first feed of those that it lost in a row
	place    place
	resume   resumer
	skip     resumePoint
	skipped  int      // messages left out because of skip or the guard
	seen     Snapshot // by which the guard judges, if judged
	judged   bool

	wake  chan struct{} // one slot
	pong  chan []byte   // one slot: payload of the latest WebSocket ping
	quit  chan struct{} // closed with the first end
	cause atomic.Uint32

	started bool        // guarded by set.mu
	over    func() bool // see Bind; guarded by set.mu

	// The next fields belong to the stream's goroutine.
	share   quota.Share // of the large event that is being sent
	scratch scratch
	out     outlet
	drafts  *draft.Reader // nil: the client wants none
	ui      *draft.UI     // of ServeUI
	// caughtUp: the feed has had nothing more for a moment.
	caughtUp bool
	// finished: the client has all that it asked for.
	finished bool
	reader   *reader
	whole    bool // see Whole
}

// resumePoint is a place in the middle of a version: so many messages of it were delivered already.
type resumePoint struct {
	version  uint64
	messages int
}

// end asks the stream's goroutine to stop. The first cause counts. Any goroutine may call it.
func (s *Stream) end(c cause) {
	if s.cause.CompareAndSwap(uint32(causeNone), uint32(c)) {
		close(s.quit)
	}
}

// ended returns the cause that was given to end, causeNone before.
func (s *Stream) ended() cause { return cause(s.cause.Load()) }

// Release gives the stream's slot back. Call it for a stream that was opened and cannot be served;
// a stream that was served has released itself.
func (s *Stream) Release() {
	s.set.mu.Lock()
	s.set.removeLocked(s)
	s.set.mu.Unlock()
}
