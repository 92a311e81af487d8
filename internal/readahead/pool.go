// Package readahead starts reads together that are known together, such as those of the contexts
// in a list. A network disk takes about as long for dozens of reads as for one.
//
// Reading ahead is optional, so nothing waits for room to do it. It also rests while the page cache
// serves the reads, because a goroutine then costs more than it saves.
package readahead

import (
	"sync/atomic"
	"time"
)

const (
	// inFlightMax bounds the reads of a Pool. Each may block a thread, and holds a file descriptor.
	inFlightMax = 128
	// cachedRead and cachedByte add up to more time than a read from the page cache takes.
	cachedRead = 100 * time.Microsecond
	cachedByte = time.Nanosecond
	// restAfter is how many cached reads in a row end reading ahead.
	restAfter = 64
)

// Memory accounts for a read from its start until its result is taken or dropped. It never waits.
type Memory interface {
	ReserveAhead(bytes int64) bool
	ReleaseAhead(bytes int64)
}

// Pool admits the reads of all sequences on one disk. Any goroutine may use it.
type Pool struct {
	memory    Memory
	inFlight  atomic.Int64
	untilRest atomic.Int64 // in cached reads
}

// NewPool returns a Pool that rests until it observes a read that has waited.
func NewPool(memory Memory) *Pool { return &Pool{memory: memory} }

// Observe notes how long the disk took for a read of so many bytes.
func (p *Pool) Observe(bytes int, took time.Duration) {
	switch {
	case took > cachedRead+time.Duration(bytes)*cachedByte:
		p.untilRest.Store(restAfter)
	case p.active():
		p.untilRest.Add(-1)
	}
}

func (p *Pool) active() bool { return p != nil && p.untilRest.Load() > 0 }

// admit counts a read as in flight and reserves its memory, if there is room for both.
func (p *Pool) admit(bytes int64) bool {
	if p.inFlight.Add(1) <= inFlightMax && p.memory.ReserveAhead(bytes) {
		return true
	}
	p.inFlight.Add(-1)
	return false
}
