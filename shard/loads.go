package shard

import (
	"errors"
	"sync"
	"sync/atomic"

	"github.com/fastpaca/context-store/shard/state"
)

// A load of an idle context first reserves its size. If that does not fit, it waits in order of
// arrival while the loops evict other contexts for it (memory.go).

const (
	// loadCeiling, in percent of the memory limit, leaves room for writes, which wait from 100 on.
	loadCeiling = 90
	// smallLoadBytes never wait, so that a head or a short chat does not queue behind photos.
	smallLoadBytes = 256 << 10
	// loadStuckTicks without any memory coming free let one load exceed the ceiling. So reads still
	// work if nothing can be evicted, or if a context is larger than the limit.
	loadStuckTicks = 10
	// loadQueueMax bounds the loads that wait.
	loadQueueMax = 4096
)

// errNoRoom says that a load found the queue full, or has waited for Options.RequestTimeout.
var errNoRoom = errors.New("shard: no memory is free to load an idle context")

// loadQueue admits loads. It has no clock: Node.tick drives it.
type loadQueue struct {
	ceiling  int64        // in bytes; 0: no load waits
	timeout  int64        // in ticks
	resident func() int64 // Node.residentNow
	stop     <-chan struct{}
	// wanted is the memory of the loads in flight and of the next one. Evictions make room for it.
	wanted atomic.Int64

	mu         sync.Mutex
	reserved   int64 // by the loads in flight
	large      int   // those of them above smallLoadBytes
	ahead      int64 // the part of reserved that is read ahead (read_ahead.go)
	waiting    []*waitingLoad
	now        int64 // in ticks
	progressAt int64 // when memory last came free, or a large load was in flight
	before     int64 // resident at the last tick at which a load waited
}

type waitingLoad struct {
	bytes    int64
	deadline int64
	admitted chan error
}

func newLoadQueue(n *Node) *loadQueue {
	q := &loadQueue{timeout: n.timeoutTicks, resident: n.residentNow, stop: n.stop}
	// In manual mode no tick comes while a caller waits, and without ParkAfter nothing is evicted.
	if !n.opt.Manual && n.opt.ParkAfter > 0 {
		q.ceiling = n.opt.Memory.Messages() / 100 * loadCeiling
	}
	return q
}

// ReserveLoad implements state.LoadLimit.
func (q *loadQueue) ReserveLoad(bytes int64) error {
	select {
	case err := <-q.reserve(bytes):
		return err
	case <-q.stop:
		return state.ErrDropped // as it is about to be
	}
}

// reserve returns a channel that says once whether the load may begin.
func (q *loadQueue) reserve(bytes int64) <-chan error {
	q.mu.Lock()
	defer q.mu.Unlock()
	w := &waitingLoad{bytes: bytes, deadline: q.now + q.timeout, admitted: make(chan error, 1)}
	switch {
	case q.ceiling <= 0 || bytes <= smallLoadBytes:
		q.admit(w)
	case len(q.waiting) == loadQueueMax:
		w.admitted <- errNoRoom
	default:
		q.waiting = append(q.waiting, w)
	}
	q.advance()
	return w.admitted
}

// HasRoom implements state.LoadLimit.
func (q *loadQueue) HasRoom(bytes int64) bool {
	return q.ceiling <= 0 || q.resident()+q.wanted.Load()+bytes <= q.ceiling
}

// ReleaseLoad implements state.LoadLimit.
func (q *loadQueue) ReleaseLoad(bytes int64) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.reserved -= bytes
	if bytes > smallLoadBytes {
		q.large--
	}
	q.advance()
}

func (q *loadQueue) tick() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.now++
	if len(q.waiting) == 0 {
		q.progressAt = q.now
		return
	}
	resident := q.resident()
	// Short chats come and go all the time, which makes no room for a large load.
	freed := q.before-resident > smallLoadBytes
	if freed || q.large > 0 {
		q.progressAt = q.now
	}
	q.before = resident
	q.advance()
}

// advance admits or rejects the loads at the front of the queue.
func (q *loadQueue) advance() {
	for len(q.waiting) > 0 {
		w := q.waiting[0]
		fits := q.resident()+q.reserved+w.bytes <= q.ceiling
		stuck := q.now-q.progressAt >= min(loadStuckTicks, q.timeout)
		switch {
		case fits || stuck:
			q.progressAt = q.now
			q.admit(w)
		case q.now >= w.deadline:
			w.admitted <- errNoRoom
		default:
			q.wanted.Store(q.reserved + w.bytes)
			return
		}
		q.waiting = q.waiting[1:]
	}
	q.wanted.Store(q.reserved)
}

func (q *loadQueue) admit(w *waitingLoad) {
	q.reserved += w.bytes
	if w.bytes > smallLoadBytes {
		q.large++
	}
	w.admitted <- nil
}
