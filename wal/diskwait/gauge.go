// Package diskwait measures how long the operations of a disk take, also those that never end.
//
// It has no clock. Its owner takes a sample every Interval, and a wait is the number of samples that
// an operation has outlasted. So a pause of the whole process counts as one sample, and is not
// blamed on the disk.
package diskwait

import (
	"slices"
	"sync"
	"time"
)

const (
	// Interval is the time between two samples.
	Interval = 50 * time.Millisecond
	// Window is how far back a Reading looks.
	Window = 3 * time.Second
	// Slow is the wait from which an operation is slow. A network disk takes about a millisecond.
	Slow = 150 * time.Millisecond
	// Hang is the wait from which an operation hangs.
	Hang = 2 * time.Second

	samples = int64(Window / Interval)
)

// Gauge follows one kind of operation. Any goroutine may use it. The zero value is ready.
type Gauge struct {
	mu        sync.Mutex
	now       int64                  // samples so far
	inFlight  []cohort               // oldest first
	usedUntil int64                  // the sample with which the last finished operation leaves the window
	waits     [samples]time.Duration // of the oldest operation at each sample; a ring
}

// cohort counts the operations in flight that began between the same two samples.
type cohort struct {
	began int64
	count int
}

// Operation is one that is in flight.
type Operation struct {
	gauge *Gauge
	began int64
}

// Begin records the start of an operation. A nil Gauge measures nothing.
func (g *Gauge) Begin() Operation {
	if g == nil {
		return Operation{}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.inFlight) == 0 || g.inFlight[len(g.inFlight)-1].began != g.now {
		g.inFlight = append(g.inFlight, cohort{began: g.now})
	}
	g.inFlight[len(g.inFlight)-1].count++
	return Operation{g, g.now}
}

// End records the end of the operation.
func (op Operation) End() {
	g := op.gauge
	if g == nil {
		return
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.usedUntil = g.now + samples
	i := slices.IndexFunc(g.inFlight, func(c cohort) bool { return c.began == op.began })
	g.inFlight[i].count--
	if g.inFlight[i].count == 0 {
		g.inFlight = slices.Delete(g.inFlight, i, i+1)
	}
}

// Lingers reports whether an operation has been in flight since before the last sample.
func (g *Gauge) Lingers() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return len(g.inFlight) > 0 && g.inFlight[0].began < g.now
}

// Sample advances the time by Interval, and returns the new Reading.Current.
func (g *Gauge) Sample() (current time.Duration) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if len(g.inFlight) > 0 {
		// Its first sample counts nothing: it may have begun just now.
		current = time.Duration(g.now-g.inFlight[0].began) * Interval
	}
	g.now++
	g.waits[g.now%samples] = current
	return current
}

// Reading describes the operations within the Window.
type Reading struct {
	// Known is false if none has ended or is slow, so that the disk may be in any state.
	Known   bool
	Current time.Duration // the wait of the oldest one in flight
	Longest time.Duration
	SlowFor time.Duration // the time during which a slow one was in flight
}

// Read returns the state at the last sample.
func (g *Gauge) Read() Reading {
	g.mu.Lock()
	defer g.mu.Unlock()
	r := Reading{Current: g.waits[g.now%samples]}
	var reach time.Duration // how much further back a slow operation began
	for back := range samples {
		wait := g.waits[(g.now+samples-back)%samples]
		r.Longest = max(r.Longest, wait)
		if wait >= Slow {
			reach = max(reach, wait)
		}
		if reach > 0 {
			r.SlowFor += Interval
			reach -= Interval
		}
	}
	r.Known = g.now < g.usedUntil || r.Longest >= Slow
	return r
}
