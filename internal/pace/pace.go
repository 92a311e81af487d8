// Package pace spreads a node's background work over time, so that requests rarely meet it.
//
// A job works for about a millisecond, and then rests for as long as its share of the time demands.
// All jobs of a Pacer draw on one budget, so together they take no more than one would. The share
// rises with the debt, which the owner of the Pacer reports. At full debt a job only lets waiting
// goroutines go first. A job can rest only between two steps, so each is bounded by StepBytes.
//
// CockroachDB grants its elastic work such slices too, and sizes their share by the scheduler's
// latency. Here the share is the least that keeps up, which also covers the disk, and cores that
// other processes use.
package pace

import (
	"math"
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Slice is how long a job works before it rests.
	Slice = time.Millisecond
	// sliceMax bounds what one slice is charged. A longer one has mostly waited for the disk.
	sliceMax = 5 * Slice
	// leastShare of the time goes to background work while there is no debt.
	leastShare = 0.05
	// restStep is how soon a resting job notices that the debt is full, or that the Pacer is closed.
	restStep = 50 * time.Millisecond
)

// Pacer is one budget. A nil Pacer lets nothing rest.
type Pacer struct {
	debt   atomic.Uint64 // the bits of a float64
	closed atomic.Bool

	mu   sync.Mutex
	free time.Time // when all slices so far are paid for
}

// New returns a Pacer at full debt.
func New() *Pacer {
	p := &Pacer{}
	p.SetDebt(1)
	return p
}

// SetDebt says how far the work is behind: from 0, not at all, to 1, as far as it may be.
func (p *Pacer) SetDebt(debt float64) {
	if p != nil {
		p.debt.Store(math.Float64bits(min(max(debt, 0), 1)))
	}
}

// Debt returns what SetDebt has set.
func (p *Pacer) Debt() float64 {
	if p == nil {
		return 1
	}
	return math.Float64frombits(p.debt.Load())
}

// Close ends all rests for good.
func (p *Pacer) Close() {
	if p != nil {
		p.closed.Store(true)
	}
}

// Share returns the share of the time that work gets at a debt. It doubles in equal steps, so that
// work which is only a little behind stays slow.
func Share(debt float64) float64 { return math.Pow(leastShare, 1-debt) }

// charge adds a slice that has just ended to the budget, and returns when the next may begin.
func (p *Pacer) charge(now time.Time, worked time.Duration, debt float64) time.Time {
	p.mu.Lock()
	defer p.mu.Unlock()
	if began := now.Add(-worked); p.free.Before(began) {
		p.free = began // unused time is not saved up for a burst
	}
	p.free = p.free.Add(time.Duration(float64(worked) / Share(debt)))
	return p.free
}

// Job is the work of one goroutine.
type Job struct {
	pacer   *Pacer
	patient bool
	began   time.Time // of the current slice
}

// Begin starts a job that speeds up with the debt.
func (p *Pacer) Begin() Job { return Job{pacer: p, began: time.Now()} }

// BeginPatient starts a job that nothing waits for. It always gets the least share.
func (p *Pacer) BeginPatient() Job { return Job{pacer: p, patient: true, began: time.Now()} }

// Yield rests if the job has used up its slice. The caller must hold nothing that a request needs.
func (j *Job) Yield() {
	if worked := time.Since(j.began); worked >= Slice {
		j.Rest(min(worked, sliceMax))
	}
}

// Finish pays for the last slice, however short it was, and for work that it causes elsewhere.
func (j *Job) Finish(elsewhere time.Duration) { j.Rest(min(time.Since(j.began), sliceMax) + elsewhere) }

// Rest pays for work of this duration, and starts a new slice.
func (j *Job) Rest(worked time.Duration) {
	if j.mayRest() {
		until := j.pacer.charge(time.Now(), worked, j.debt())
		for j.mayRest() && time.Until(until) > 0 {
			time.Sleep(min(time.Until(until), restStep))
		}
	} else if j.pacer != nil {
		runtime.Gosched() // or each job would keep its processor for 10 ms
	}
	j.began = time.Now()
}

func (j *Job) mayRest() bool { return j.pacer != nil && !j.pacer.closed.Load() && j.debt() < 1 }

func (j *Job) debt() float64 {
	if j.patient {
		return 0
	}
	return j.pacer.Debt()
}
