package stream

import (
	"net"
	"time"

	"github.com/fastpaca/context-store/httpd/draft"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/shard/state"
)

// Options are the times and bounds of streams. Zero values mean the defaults. The intervals are
// part of the API; they are options so that tests can shorten them.
type Options struct {
	// PingInterval is the time between two pings. Default 30 s.
	PingInterval time.Duration
	// IdleTimeout is how long a WebSocket client may stay silent before it is closed with 1001. An
	// SSE client never speaks: there it is how long sent bytes may stay unacknowledged by TCP
	// (Linux). Default 90 s.
	IdleTimeout time.Duration
	// StallTimeout is how long a write may wait for a client that takes nothing, before the stream
	// is closed as a slow consumer (1008). A client that takes less than 32 KiB in six times that
	// is slow, too. Default 10 s.
	StallTimeout time.Duration
	// MaxLag is how many new versions may appear during one blocked write before the client counts
	// as a slow consumer. A stream holds nothing for a slow client, so this only ends it earlier.
	// Default 65536.
	MaxLag uint64
	// Linger is how long the connection of a slow consumer stays open after its close frame was
	// handed to the kernel, so that the client can come back and read it. It counts towards
	// Config.Max. Default 30 s.
	Linger time.Duration
	// Reattach is how long a stream in a cluster may be without a replica to read from before it is
	// closed with 1001. Default 10 s.
	Reattach time.Duration
	// SendBuffer is SO_SNDBUF of a stream, in bytes (Linux doubles it): how far a client may lag
	// behind before the stream blocks. Default 64 KiB.
	SendBuffer int
}

func (o *Options) setDefaults() {
	orDuration := func(v *time.Duration, def time.Duration) {
		if *v <= 0 {
			*v = def
		}
	}
	orDuration(&o.PingInterval, 30*time.Second)
	orDuration(&o.IdleTimeout, 90*time.Second)
	orDuration(&o.StallTimeout, 10*time.Second)
	orDuration(&o.Linger, 30*time.Second)
	orDuration(&o.Reattach, 10*time.Second)
	if o.MaxLag == 0 {
		o.MaxLag = 65536
	}
	if o.SendBuffer <= 0 {
		o.SendBuffer = 64 << 10
	}
}

// Config is what a Set takes from the server around it.
type Config struct {
	Options Options
	Max     int // streams of clients at a time; relayShare times as many for other nodes
	Metrics *Metrics
	Log     *ops.Logger // nil: no logs
	// RoomBytes bounds the large events that are being sent; 0: as on a large node.
	RoomBytes int64

	// Here finds a context on this node, as of a moment after the call. CodeNotLeader: this node
	// has no replica of it.
	Here func(id []byte) (Source, state.Code)
	// Elsewhere connects to a node that has a replica, whose Set.ServeRelay gets open. nil: there
	// are no other nodes.
	Elsewhere func(id, open []byte) (net.Conn, state.Code)

	// Drafts returns the drafts of a context on this node, in use by the caller. With leader it
	// returns nil unless this node leads the context's shard.
	Drafts func(id []byte, leader bool) *draft.Board
	// Follow is called after a reader of drafts has begun: they may have to be fetched.
	Follow func(*draft.Board)
}
