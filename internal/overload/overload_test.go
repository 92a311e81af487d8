package overload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

// batch is the requests that wait in the scheduler's queue at one time.
type batch struct {
	pause    time.Duration // before it
	requests int
	cost     time.Duration // of a request that is served
	inFlight int64         // requests that were admitted earlier, and have not ended
}

// play returns how many requests of each batch were served.
func play(batches ...batch) []int {
	var now time.Duration
	var probe func()
	g := &Gate{now: func() time.Duration { return now }, queue: func(f func()) { probe = f }}
	served := make([]int, len(batches))
	for i, b := range batches {
		now += b.pause
		probe = func() {}
		g.inFlight = func() int64 { return b.inFlight }
		for range b.requests {
			if g.Admit() {
				now += b.cost
				served[i]++
			}
		}
		probe()
	}
	return served
}

func TestGate(t *testing.T) {
	const cost = 300 * time.Microsecond
	long := batch{requests: 1000, cost: cost}
	later := batch{pause: 2 * time.Second, requests: 1000, cost: cost}
	paused := batch{pause: 900 * time.Millisecond, requests: 1000, cost: cost}
	short := batch{requests: 40, cost: cost}
	frozen := batch{requests: longQueue, cost: time.Second}
	cheap := batch{requests: 5000, cost: 10 * time.Microsecond}
	// In a cluster, most of a round is spent on turns that come back from their commit.
	piled := batch{requests: 150, cost: 2 * time.Millisecond, inFlight: longQueue + 1}
	closedLoop := batch{requests: 150, cost: 2 * time.Millisecond, inFlight: longQueue}
	modelCalls := batch{requests: 150, cost: cost, inFlight: 4000}
	cases := map[string]struct {
		batches []batch
		served  []int
	}{
		"a lasting queue is cut to 15 ms":     {[]batch{long, long, long}, []int{1000, 51, 51}},
		"bursts are served whole":             {[]batch{long, later, later}, []int{1000, 1000, 1000}},
		"a short queue is served at once":     {[]batch{long, long, short, long}, []int{1000, 51, 40, 51}},
		"rejections keep the queue short":     {[]batch{long, paused, paused, later}, []int{1000, 51, 51, 1000}},
		"slow requests still get some turns":  {[]batch{long, {requests: 100, cost: 10 * time.Millisecond}}, []int{1000, 33}},
		"few clients are never rejected":      {[]batch{frozen, frozen, frozen}, []int{longQueue, longQueue, longQueue}},
		"requests in flight count as queued":  {[]batch{piled, piled, piled}, []int{150, 33, 33}},
		"few in flight are never rejected":    {[]batch{closedLoop, closedLoop, closedLoop}, []int{150, 150, 150}},
		"waiting for a model is no overload":  {[]batch{modelCalls, modelCalls, modelCalls}, []int{150, 150, 150}},
		"a queue that moves fast is no fault": {[]batch{cheap, cheap, long}, []int{5000, 5000, 1000}},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			assert.Equal(t, c.served, play(c.batches...))
		})
	}
}

// Every append passes the gate. Only a probe allocates, which is less than once for a request.
func TestAdmitAllocatesNothing(t *testing.T) {
	gate := NewGate(func() int64 { return 0 })
	assert.Zero(t, testing.AllocsPerRun(1000, func() { gate.Admit() }))
}
