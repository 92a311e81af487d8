package overload

import (
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
)

const step = 10 * time.Millisecond

// queue is a node that finishes its writes in order, at a fixed pace.
type queue struct {
	gate     *Gate
	admit    func(Class) bool
	now      time.Duration
	pace     int // writes in a step
	behind   bool
	waiting  []Class
	rejected [Append + 1]int
}

// newQueue returns a node that is behind, and finishes 1,000 writes a second.
func newQueue(processors int, forwarded bool) *queue {
	q := &queue{now: time.Second, pace: 10, behind: true}
	load := idle()
	load.Behind = func() bool { return q.behind }
	if forwarded {
		load.Forwarded = q.unfinished
	} else {
		load.Own = q.unfinished
	}
	q.gate = newGate(load, processors, func() time.Duration { return q.now })
	q.gate.probe = q.gate.endRound // every round is short
	q.admit = q.gate.Admit
	if forwarded {
		q.admit = q.gate.AdmitForwarded
	}
	return q
}

func (q *queue) unfinished() (u Unfinished) {
	for _, class := range q.waiting {
		u.Writes++
		if class == Append {
			u.Appends++
		}
	}
	return u
}

func (q *queue) offer(class Class, n int) {
	for range n {
		if q.admit(class) {
			q.waiting = append(q.waiting, class)
		} else {
			q.rejected[class]++
		}
	}
}

// run calls arrive in each step of d. It returns the longest backlog.
func (q *queue) run(d time.Duration, arrive func()) (longest int) {
	for range d / step {
		arrive()
		longest = max(longest, len(q.waiting))
		q.now += step
		q.waiting = q.waiting[min(q.pace, len(q.waiting)):]
	}
	return longest
}

func (q *queue) flood(class Class, factor int) func() {
	return func() { q.offer(class, factor*q.pace) }
}

func (q *queue) workers(n int) func() {
	return func() { q.offer(Append, n-len(q.waiting)) }
}

func TestFloodIsLimited(t *testing.T) {
	cases := map[string]struct {
		processors int
		forwarded  bool
		class      Class
		limit      int
	}{
		"appends":      {2, false, Append, 256},
		"other writes": {2, false, Write, 256},
		"a large node": {8, false, Append, 500}, // half a second, of at most 512
		"forwarded":    {2, true, Append, 500},
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			q := newQueue(c.processors, c.forwarded)
			onset := q.run(4*time.Second, q.flood(c.class, 2))
			assert.Less(t, onset, 1600, "writes wait for 5 s at most")
			assert.Equal(t, c.limit, q.run(10*time.Second, q.flood(c.class, 2)))

			q.run(2*time.Second, func() {})
			q.rejected[c.class] = 0
			q.offer(c.class, 1000)
			assert.Zero(t, q.rejected[c.class], "the flood has ended")
		})
	}
}

// A node with a tenth of a core takes seconds for 256 writes, and meanwhile loses its leaderships.
func TestBacklogIsBoundedByTime(t *testing.T) {
	for _, forwarded := range []bool{false, true} {
		q := newQueue(2, forwarded)
		q.pace = 1
		onset := q.run(6*time.Second, q.flood(Append, 2))
		assert.Less(t, onset, 170, "1.7 s")
		assert.InDelta(t, 50, q.run(10*time.Second, q.flood(Append, 2)), 2, "half a second")

		q.pace = 4
		q.run(4*time.Second, q.flood(Append, 2))
		assert.InDelta(t, 200, q.run(time.Second, q.flood(Append, 2)), 8, "the places follow a faster pace")

		q.pace = 2
		q.run(4*time.Second, q.flood(Append, 2))
		assert.InDelta(t, 100, q.run(time.Second, q.flood(Append, 2)), 4, "and a slower one")
	}
}

func TestSteepFloodIsFoundInOneWindow(t *testing.T) {
	q := newQueue(2, false)
	q.run(paceWindow+5*step, q.flood(Append, 10))
	assert.Positive(t, q.rejected[Append])
}

func TestEndOfALongBurstHasAllPlaces(t *testing.T) {
	q := newQueue(2, false)
	q.pace = 2
	for q.rejected[Append] == 0 {
		q.run(step, q.flood(Append, 4))
	}
	q.waiting = q.waiting[:200]
	q.offer(Append, 100)
	assert.Len(t, q.waiting, 256)
}

func TestHealthyWritersAreNotLimited(t *testing.T) {
	cases := map[string]func(q *queue){
		"a burst": func(q *queue) {
			q.pace = 1
			q.run(10*step, func() { q.offer(Append, 500) })
		},
		"a bulk loader with which the node keeps up": func(q *queue) { q.run(10*time.Second, q.workers(700)) },
		"few workers on a node that hardly moves": func(q *queue) {
			q.pace = 1
			q.run(10*time.Second, q.workers(256))
		},
		"few workers that start within a window": func(q *queue) {
			q.pace = 1
			q.run(paceWindow, func() { q.offer(Append, 5) })
			q.run(10*time.Second, q.workers(250))
		},
		"workers that start one by one, while the node keeps up": func(q *queue) {
			for workers := 50; workers <= 900; workers += 50 {
				q.run(paceWindow, q.workers(workers))
			}
		},
		"a slow disk": func(q *queue) {
			q.behind = false
			q.run(5*time.Second, q.flood(Append, 2))
		},
	}
	for name, play := range cases {
		t.Run(name, func(t *testing.T) {
			q := newQueue(2, false)
			play(q)
			assert.Zero(t, q.rejected)
		})
	}
}

func TestRejectionsDoNotProlongAFlood(t *testing.T) {
	q := newQueue(2, false)
	q.run(4*time.Second, q.flood(Append, 2))
	q.behind = false
	assert.Equal(t, 256, q.run(calmAfter/2, q.flood(Append, 2)), "the limit outlasts a good moment")
	assert.Greater(t, q.run(calmAfter, q.flood(Append, 2)), 512)
}

func TestRepliesPassAFloodOfOtherWrites(t *testing.T) {
	for _, forwarded := range []bool{false, true} {
		q := newQueue(2, forwarded)
		q.run(10*time.Second, func() {
			q.offer(Write, 4*q.pace)
			q.offer(Append, 1)
		})
		assert.Positive(t, q.rejected[Write])
		assert.Zero(t, q.rejected[Append])
	}
}

// Turns, purges and revocations are of class Write.
func TestOtherWritesPassAFloodOfAppends(t *testing.T) {
	for _, forwarded := range []bool{false, true} {
		q := newQueue(2, forwarded)
		q.run(4*time.Second, q.flood(Append, 3))
		for range 100 {
			q.run(5*step, q.flood(Append, 3))
			q.offer(Append, 3*q.pace) // the loader takes every free place first
			q.offer(Write, 1)
		}
		assert.Positive(t, q.rejected[Append])
		assert.Zero(t, q.rejected[Write])
	}
}

func TestRepliesKeepTheirLimitInAMixedFlood(t *testing.T) {
	q := newQueue(2, false)
	mixed := func() {
		q.offer(Write, 3*q.pace)
		q.offer(Append, 3*q.pace)
	}
	q.run(10*time.Second, mixed)
	mixed()
	assert.Equal(t, Unfinished{Writes: 256 + 32, Appends: 256}, q.unfinished())
}
