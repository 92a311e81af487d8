package pace

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// work has each of some jobs work for a total time, and returns how long they took together.
func work(begin func() Job, jobs int, total time.Duration) time.Duration {
	const step = Slice / 4
	start := time.Now()
	var all sync.WaitGroup
	for range jobs {
		all.Go(func() {
			job := begin()
			for range total / step {
				time.Sleep(step)
				job.Yield()
			}
		})
	}
	all.Wait()
	return time.Since(start)
}

func TestJobsShareOneBudget(t *testing.T) {
	suite.InFakeTime(t, func(t *testing.T) {
		p := New()
		p.SetDebt(0)
		require.InEpsilon(t, 2*time.Second, work(p.Begin, 1, 100*time.Millisecond), 0.01)
		require.InEpsilon(t, 16*time.Second, work(p.Begin, 8, 100*time.Millisecond), 0.01)
		time.Sleep(time.Hour)
		require.InEpsilon(t, 2*time.Second, work(p.Begin, 1, 100*time.Millisecond), 0.01, "a pause earns no burst")
	})
}

func TestWorkSpeedsUpWithTheDebt(t *testing.T) {
	suite.InFakeTime(t, func(t *testing.T) {
		p := New()
		before := time.Hour
		for _, debt := range []float64{-1, 0.3, 0.6, 0.9, 7} {
			p.SetDebt(debt)
			took := work(p.Begin, 8, 100*time.Millisecond)
			require.Less(t, took, before)
			before = took
		}
		require.Equal(t, 100*time.Millisecond, before, "at full debt the jobs run side by side")
		require.InEpsilon(t, 2*time.Second, work(p.BeginPatient, 1, 100*time.Millisecond), 0.01)
	})
}

func TestRestsEndEarly(t *testing.T) {
	for name, hurry := range map[string]func(*Pacer){"full debt": func(p *Pacer) { p.SetDebt(1) }, "close": (*Pacer).Close} {
		t.Run(name, func(t *testing.T) {
			suite.InFakeTime(t, func(t *testing.T) {
				p := New()
				p.SetDebt(0)
				var all sync.WaitGroup
				for range 20 {
					all.Go(func() {
						job := p.Begin()
						job.Rest(sliceMax)
					})
				}
				synctest.Wait()
				start := time.Now()
				hurry(p)
				all.Wait()
				require.LessOrEqual(t, time.Since(start), restStep)
			})
		})
	}
}

func TestAStalledDiskIsNotPaidFor(t *testing.T) {
	suite.InFakeTime(t, func(t *testing.T) {
		p := New()
		p.SetDebt(0)
		job := p.Begin()
		time.Sleep(time.Minute)
		start := time.Now()
		job.Yield()
		require.LessOrEqual(t, time.Since(start), 100*time.Millisecond)
	})
}

func TestNilPacer(t *testing.T) {
	suite.InFakeTime(t, func(t *testing.T) {
		var p *Pacer
		p.SetDebt(0)
		require.Equal(t, time.Second, work(p.BeginPatient, 2, time.Second))
		p.Close()
	})
}

func TestFinishPaysForWorkElsewhere(t *testing.T) {
	suite.InFakeTime(t, func(t *testing.T) {
		p := New()
		p.SetDebt(0)
		start, job := time.Now(), p.Begin()
		job.Finish(100 * Slice)
		require.InEpsilon(t, 1900*time.Millisecond, time.Since(start), 0.01)
	})
}
