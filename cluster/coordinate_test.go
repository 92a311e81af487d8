package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// A coordinator that was stopped for longer than the grace time (SIGSTOP, a virtual machine that was paused) has not seen anybody be
// away for that long: a node that is just not connected yet when it goes on keeps its replicas for another grace time.
func TestACoordinatorThatStoodStillWaits(t *testing.T) {
	inFakeTime(t, testACoordinatorThatStoodStillWaits)
}

func testACoordinatorThatStoodStillWaits(t *testing.T, r *rig) {
	r.found(func(o *Options) { o.pace.SettleIn = 10 * time.Minute }, "a", "b", "c", "d") // their own do nothing here
	a, gone := r.nodes["a"], r.nodes["d"].member.Load().id
	c := coordinator{n: a.Node, m: a.member.Load(), Coordinator: steer.Coordinator{Pace: steer.DefaultPace(), Grace: DefaultGrace}}
	r.wait("everybody is seen", func() bool { live := a.live(c.m); return live(2) && live(3) && live(4) })
	now := time.Minute
	c.tick(0)
	r.nodes["d"].stop()
	r.wait("d is gone", func() bool { return !a.live(c.m)(gone) })
	load := a.Map().Load(gone)
	c.tick(now)
	now += 2 * time.Hour
	c.tick(now)
	require.Equal(t, load, a.Map().Load(gone), "it was away for a moment")
	began := now
	r.wait("it is replaced when it was away for long", func() bool {
		now += 30 * time.Second
		c.tick(now)
		return a.Map().Load(gone) < load
	})
	require.Greater(t, now-began, a.opt.Grace)
}

// A node that was drained and removed serves no streams: nothing ever happens there any more. Those that it has are told to look elsewhere.
func TestStreamsOnARemovedNodeEnd(t *testing.T) { inFakeTime(t, testStreamsOnARemovedNodeEnd) }

func testStreamsOnARemovedNodeEnd(t *testing.T, r *rig) {
	r.found(nil, "a", "b", "c")
	var keys []string
	for i := range 40 {
		keys = append(keys, fmt.Sprintf("ctx-%d", i))
		r.wait("a write", func() bool { return r.nodes["a"].put(keys[i]) == state.CodeOK })
	}
	d := r.listen("d").start(r.seeds, func(o *Options) { o.pace.ForgetAfter = 1 << 60 }) // it is removed before it forgets
	r.waitReady("d")
	var followed []*state.Context
	r.wait("d has replicas", func() bool {
		followed = followed[:0]
		for _, key := range keys {
			if c, code := d.Stream([]byte(key)); code == state.CodeOK {
				followed = append(followed, c)
			}
		}
		return len(followed) >= 5
	})
	require.NoError(t, r.nodes["a"].Drain("d"))
	r.wait("d knows that it was removed", func() bool { _, reason := d.Ready(); return reason == "removed" })
	for _, c := range followed {
		r.wait("whoever follows "+c.ID()+" is told", c.Replaced)
	}
	for _, key := range keys {
		_, code := d.Stream([]byte(key))
		require.Equal(t, state.CodeUnavailable, code)
	}
	r.settled("a", 3)
}
