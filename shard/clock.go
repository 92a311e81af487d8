package shard

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	// clockStep is the least jump of the wall clock that counts as one. Time synchronisation
	// corrects less than that all the time, and it does no harm.
	clockStep = 10 * time.Second
	// clockDoubt is how long a jump ahead has to last before messages are dated by it. A clock that
	// is wrong for a moment would otherwise leave dates in the future, which a context never goes
	// back from.
	clockDoubt = time.Minute
)

// wallClock dates commands. It is the machine's wall clock, checked against one that nobody can
// set:
//
//   - A jump ahead is doubted for clockDoubt. Until then time goes on as if there had been none.
//   - It is believed at once if the machine was suspended for that long, or if the clock was behind
//     before: behind times that it gave earlier, or that are stored here.
//   - A jump back is believed at once. The state machine dates nothing earlier than what its
//     context has.
//
// In a cluster, the time of the majority overrules the result (cluster_time.go).
type wallClock struct {
	wallMs, nanos func() int64
	suspendedMs   func() int64 // how long the machine has been suspended since its start
	logf          func(event string, kv ...any)
	jumps         atomic.Uint64 // of clockStep or more, in either direction
	trusted       atomic.Uint32 // a ClockTrust

	mu        sync.Mutex
	ms, at    int64 // a time that was believed, and nanos then
	newest    int64 // the latest time given, or stored
	suspended int64 // suspendedMs at the last look
	doubted   bool
	since     int64 // nanos when the doubt began

	clusterOffset int64 // the cluster's time minus nanos, in ms
}

func newWallClock(o *Options) *wallClock {
	c := &wallClock{wallMs: o.NowMs, nanos: o.Nanos, suspendedMs: o.suspendedMs, logf: o.Logf}
	c.at, c.ms, c.suspended = c.nanos(), c.wallMs(), c.suspendedMs()
	c.newest = c.ms
	return c
}

// stored tells the clock of the newest time in the node's data, once, before commands are dated.
func (c *wallClock) stored(ms int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.newest = max(c.newest, ms); c.behind(c.ms) {
		c.logf("clock_behind", "seconds", (c.newest-c.ms)/1000)
	}
}

func (c *wallClock) behind(ms int64) bool { return ms+clockStep.Milliseconds() <= c.newest }

// own returns this node's time in Unix ms, when the monotonic clock shows at. mu is held.
func (c *wallClock) own(at int64) int64 {
	wall := c.wallMs()
	steady := c.ms + (at-c.at)/int64(time.Millisecond)
	step := wall - steady
	switch {
	case step >= clockStep.Milliseconds():
		if !c.believes(at, steady, step) {
			return steady
		}
	case step <= -clockStep.Milliseconds():
		c.jumps.Add(1)
		c.logf("clock_behind", "seconds", -step/1000)
	}
	c.ms, c.at, c.doubted = wall, at, false
	c.newest = max(c.newest, wall)
	return wall
}

// believes reports whether the wall clock is right, which is step ms ahead of steady.
func (c *wallClock) believes(at, steady, step int64) bool {
	if c.doubted {
		return at-c.since >= int64(clockDoubt)
	}
	before := c.suspended
	c.suspended = c.suspendedMs()
	if c.behind(steady) || c.suspended-before+clockStep.Milliseconds() > step {
		return true
	}
	c.jumps.Add(1)
	c.logf("clock_ahead", "seconds", step/1000)
	c.doubted, c.since = true, at
	return false
}
