package stream

import (
	"cmp"
	"context"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/httpd/draft"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/shard/state"
)

// OpenGrace is how long a stream may take from its request to its first byte. fasthttp does not
// report a connection that it drops in between, so the slot is taken back after that.
const OpenGrace = 10 * time.Second

// Set is the streams of a server. Each has a slot from Open until its connection has ended.
type Set struct {
	opt       Options // of streams to clients
	relay     Options // of streams to other nodes
	max       int
	metrics   *Metrics
	log       *ops.Logger
	here      func(id []byte) (Source, state.Code)
	elsewhere func(id, open []byte) (net.Conn, state.Code)
	board     func(id []byte, leader bool) *draft.Board
	follow    func(*draft.Board)
	bufs      buffers
	room      *quota.Room   // of large events
	stop      chan struct{} // closed by Shutdown
	bound     atomic.Bool   // a stream has over

	mu       sync.Mutex
	all      map[*Stream]struct{}
	owned    map[string]int // streams by Share.Owner
	draining bool
}

// New makes an empty set.
func New(c Config) *Set {
	set := &Set{
		opt: c.Options, max: c.Max, metrics: c.Metrics, log: c.Log, here: c.Here, elsewhere: c.Elsewhere,
		board: c.Drafts, follow: c.Follow, room: quota.NewRoom(cmp.Or(c.RoomBytes, quota.Plan{}.Requests())),
		stop: make(chan struct{}), all: map[*Stream]struct{}{}, owned: map[string]int{},
	}
	set.opt.setDefaults()
	set.relay = set.opt
	set.relay.PingInterval, set.relay.StallTimeout = relayPingInterval, relayPatience*set.opt.StallTimeout
	return set
}

// Open finds a feed for a client's stream, within wait, and takes a slot for it. It returns nil and
// CodeOK if no slot is free. The place in the context is fixed here: the client gets all that
// happens from now on. The caller serves the stream or releases it.
func (set *Set) Open(kind Kind, id []byte, p *Params, wait time.Duration) (*Stream, state.Code) {
	f, version, code := set.findFeed(kind, id, p, wait, set.stop)
	if code != state.CodeOK {
		return nil, code
	}
	s := set.reserve(kind, id, p, f, version)
	if s == nil {
		set.metrics.rejected.Inc()
	}
	return s, state.CodeOK
}

// reserve takes a slot for a stream that reads from f, which begins at version. It closes f and
// returns nil if no slot is free or the server stops.
func (set *Set) reserve(kind Kind, id []byte, p *Params, f feed, version uint64) *Stream {
	s := &Stream{
		set: set, opt: &set.opt, kind: kind, id: string(id), opened: time.Now(), params: *p, feed: f,
		place: place{version: version}, skip: resumePoint{version: p.Version + 1, messages: p.Skip},
		wake: make(chan struct{}, 1), pong: make(chan []byte, 1), quit: make(chan struct{}),
	}
	s.many, _ = f.(*manyFeed)
	if kind == kindRelay {
		s.opt = &set.relay
	}
	set.mu.Lock()
	defer set.mu.Unlock()
	share := p.Client.Share
	if set.fullLocked(kind) || set.usedUpLocked(share) {
		set.sweepLocked()
	}
	if set.draining || set.fullLocked(kind) || set.usedUpLocked(share) {
		f.close()
		return nil
	}
	set.all[s] = struct{}{}
	if share.Max > 0 {
		set.owned[share.Owner]++
	}
	set.metrics.open[kind].Add(1)
	return s
}

// UsedUp reports whether an owner has as many streams as its share allows.
func (set *Set) UsedUp(share Share) bool {
	set.mu.Lock()
	defer set.mu.Unlock()
	return set.usedUpLocked(share)
}

func (set *Set) usedUpLocked(share Share) bool {
	return share.Max > 0 && set.owned[share.Owner] >= share.Max
}

// fullLocked says whether there is no slot for another stream of this kind.
func (set *Set) fullLocked(kind Kind) bool {
	relays := int(set.metrics.open[kindRelay].Load()) // changes under set.mu only
	if kind == kindRelay {
		return relays >= relayShare*set.max
	}
	models := int(set.metrics.open[Model].Load())
	return kind != Model && len(set.all)-relays-models >= set.max
}

// sweepLocked takes back the slots of streams whose connection broke before they began.
func (set *Set) sweepLocked() {
	for s := range set.all {
		// A model may think for minutes before its stream begins.
		if !s.started && s.kind != Model && time.Since(s.opened) > OpenGrace {
			set.removeLocked(s)
		}
	}
}

func (set *Set) removeLocked(s *Stream) {
	if _, ok := set.all[s]; ok {
		delete(set.all, s)
		if share := s.params.Client.Share; share.Max > 0 {
			if set.owned[share.Owner]--; set.owned[share.Owner] == 0 {
				delete(set.owned, share.Owner)
			}
		}
		set.metrics.open[s.kind].Add(-1)
		if !s.started { // else its goroutine closes the feed
			s.feed.close()
		}
	}
}

// begin notes that the stream has its connection. It returns false if the slot was taken back
// meanwhile.
func (set *Set) begin(s *Stream) bool {
	set.mu.Lock()
	defer set.mu.Unlock()
	if _, ok := set.all[s]; !ok {
		return false
	}
	s.started = true
	if set.draining {
		s.end(causeShutdown)
	}
	set.metrics.opened[s.kind].Inc()
	return true
}

// Shutdown ends all streams with 1001 and waits for them, at most until ctx ends. No stream opens
// after it.
func (set *Set) Shutdown(ctx context.Context) {
	set.mu.Lock()
	if !set.draining {
		set.draining = true
		close(set.stop)
	}
	for s := range set.all {
		s.end(causeShutdown)
	}
	set.mu.Unlock()

	t := time.NewTicker(5 * time.Millisecond)
	defer t.Stop()
	for {
		set.mu.Lock()
		set.sweepLocked()
		n := len(set.all)
		set.mu.Unlock()
		if n == 0 {
			return
		}
		select {
		case <-ctx.Done():
			return
		case <-t.C:
		}
	}
}

// stopped says whether Shutdown was called.
func (set *Set) stopped() bool {
	select {
	case <-set.stop:
		return true
	default:
		return false
	}
}
