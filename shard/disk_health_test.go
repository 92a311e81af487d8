package shard

import (
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/state"
)

func TestApplyThatWaitsForTheDisk(t *testing.T) { inFakeTime(t, testApplyThatWaitsForTheDisk) }

func testApplyThatWaitsForTheDisk(t *testing.T) {
	var events sync.Map
	var hangs atomic.Bool
	resume, fatal := make(chan struct{}), make(chan error, 1)
	defer close(resume)
	c := newTestCluster(t, 1, func(_ uint64, o *Options) {
		o.Logf = func(event string, _ ...any) { events.Store(event, true) }
		o.Fatal = func(err error) { fatal <- err }
		o.FS = openHook{o.FS, func(path string) {
			if hangs.Load() && strings.Contains(path, "/idle/") {
				<-resume
			}
		}}
		o.ParkAfter = 4 * tickInterval
	})
	n := c.node(1)
	c.put("chat")
	time.Sleep(5 * time.Second) // it moves to the cold tier
	// The loop's own goroutine runs it, so that no other waits for a mutex, which would stop the fake clock.
	hangs.Store(true)
	g := n.groups[state.Of([]byte("chat"))]
	g.loop.box.do(func() { _ = g.apply(g.applied, encodeText(nil, "chat", "hi"), new(state.Result)) })
	time.Sleep(4 * time.Second)

	_, why := n.Ready()
	assert.Equal(t, "reads_hang", why)
	assert.Empty(t, n.Faults())
	assert.False(t, n.stalled.Load())
	for event, want := range map[string]bool{"apply_waits_for_disk": true, "disk_read_hangs": true, "apply_stuck": false} {
		_, logged := events.Load(event)
		assert.Equal(t, want, logged, event)
	}

	n.LimitShutdown(3 * time.Second)
	time.Sleep(2 * time.Second)
	require.Empty(t, fatal)
	time.Sleep(time.Second)
	require.Len(t, fatal, 1)
	require.Equal(t, errDiskAtExit, <-fatal)
}

func TestReadsOfMessagesAreAbandoned(t *testing.T) { inFakeTime(t, testReadsOfMessagesAreAbandoned) }

func testReadsOfMessagesAreAbandoned(t *testing.T) {
	c := newTestCluster(t, 3, func(_ uint64, o *Options) { o.ParkAfter = 4 * tickInterval })
	id := []byte("chat")
	c.put("chat")
	for range 4 {
		c.mustAppend("chat", strings.Repeat("x", 1<<18))
	}
	time.Sleep(5 * time.Second)
	leader := c.leader(state.Of(id))
	for node, want := range map[uint64]error{leader: nil, leader%3 + 1: ErrAbandoned} {
		n := c.node(node)
		ctx, code := n.Replica(id)
		require.Equal(t, state.CodeOK, code)
		var v state.View
		ctx.View(&v)
		n.SetDiskPlan(DiskPlan{Avoid: true})

		_, err := v.ReadMessage(1)
		assert.Equal(t, want, err)
		var pins state.Pins
		pins.Add(&v, 1, v.Last)
		assert.Equal(t, want, pins.Load())
		_, _, err = n.AppendHistory(nil, []byte(v.HistoryID()), 1, 1, 100)
		assert.Equal(t, want, err)
	}

	n := c.node(leader)
	n.disk.detached.Store(detachedMax - 1)
	var moved atomic.Bool
	hang := func() {
		moved.Store(true)
		time.Sleep(time.Second)
	}
	never := func() bool { return false }
	require.Equal(t, ErrAbandoned, n.awaitRead(hang, moved.Load))
	require.Equal(t, errNoRoom, n.awaitRead(hang, never))
	time.Sleep(time.Second)
	require.Panics(t, func() { _ = n.awaitRead(func() { panic("a bug") }, never) })
}

func TestNewLeaderWaitsToCallAFollowerSilent(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		c := newTestCluster(t, 3, noSnapshots)
		old := c.leader(0)
		c.isolate(old, true)
		n := c.node(c.leader(0, old))
		var st MemberStatus
		n.Member(0, &st)
		require.False(t, st.Peers[old-1].Active)
		require.False(t, st.Peers[old-1].Silent)
		time.Sleep(time.Second)
		n.Member(0, &st)
		require.True(t, st.Peers[old-1].Silent)
	})
}
