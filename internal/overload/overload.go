// Package overload rejects the requests that a process has no processor time for.
//
// Such requests wait in no queue of ours, but in that of Go's scheduler, and Raft's heartbeats wait
// behind them. So a probe joins the end of that queue now and then. Its wait is one round. A burst
// makes one long round, and is served whole. As in CoDel, only a queue that comes back is cut: each
// round then serves requests for a short time, and rejects the others.
package overload

import (
	"runtime"
	"sync/atomic"
	"time"
)

const (
	// A round is long if it takes more than longWait, and more than longQueue requests arrive in it
	// or are in flight at its end. A slow round without many requests is a freeze of the process,
	// which rejections do not cure.
	longQueue = 256
	longWait  = 100 * time.Millisecond
	// After that, a round serves shortQueue requests, or more if they take less than shortWait.
	shortQueue = 32
	shortWait  = 15 * time.Millisecond
	// calmAfter this time without a long round or a rejection, all requests are served again.
	calmAfter = time.Second
	// probeEvery is the number of requests for each probe, while all are served.
	probeEvery = 64
)

// Gate admits requests.
type Gate struct {
	now      func() time.Duration
	queue    func(func()) // runs a function after the goroutines that are waiting
	inFlight func() int64

	arrived     atomic.Uint64
	round       atomic.Pointer[round] // nil: no probe is waiting
	strictUntil atomic.Int64          // a time.Duration; 0: all requests are served
}

// round is the wait of one probe.
type round struct {
	began time.Duration
	first uint64 // the number of the request that sent it
}

// NewGate returns a Gate that watches Go's scheduler. inFlight counts the clients' unfinished requests.
func NewGate(inFlight func() int64) *Gate {
	start := time.Now()
	return &Gate{
		inFlight: inFlight,
		now:      func() time.Duration { return time.Since(start) },
		queue: func(f func()) {
			go func() {
				runtime.Gosched() // a new goroutine would run first
				f()
			}()
		},
	}
}

// Admit reports whether to serve a request. Its own goroutine calls it, before any work.
func (g *Gate) Admit() bool {
	number := g.arrived.Add(1)
	until := g.strictUntil.Load()
	if until == 0 && number%probeEvery != 0 {
		return true
	}
	now := g.now()
	if now >= time.Duration(until) {
		g.strictUntil.CompareAndSwap(until, 0)
		until = 0
	}
	r := g.round.Load()
	if r == nil {
		g.probe(&round{now, number})
		return true
	}
	if until == 0 || number <= r.first+shortQueue || now-r.began <= shortWait {
		return true
	}
	g.strictUntil.Store(int64(now + calmAfter))
	return false
}

func (g *Gate) probe(r *round) {
	if !g.round.CompareAndSwap(nil, r) {
		return
	}
	g.queue(func() {
		now := g.now()
		// Arrivals alone miss most of the queue in a cluster. A turn joins it again after its commit,
		// and after the leader's response, and these can fill rounds until leaders are lost.
		crowded := g.arrived.Load() > r.first+longQueue || g.inFlight() > longQueue
		if crowded && now-r.began > longWait {
			g.strictUntil.Store(int64(now + calmAfter))
		}
		g.round.Store(nil)
	})
}
