package shard

import (
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// parked waits until want contexts of n are on disk only.
func parked(t *testing.T, n *Node, want int) {
	t.Helper()
	var st Stats
	require.Eventually(t, func() bool { n.Stats(&st); return st.Parked == int64(want) }, time.Minute, 5*time.Millisecond,
		"%d contexts should be on disk only", want)
}

// TestNodeParks: contexts leave memory when nobody touches them, and come back for reads, writes, lists and streams, before
// and after a restart.
func TestNodeParks(t *testing.T) {
	const contexts = 60
	disk := walfs.NewMem()
	o := testOptions(disk)
	o.ParkAfter = 2 * tickInterval
	o.SnapshotBytes = 1 << 30
	n := openNode(t, o)
	id := func(i int) string { return fmt.Sprintf("ctx-%d", i) }
	for i := range contexts {
		require.Equal(t, state.CodeOK, put(n, id(i)))
		_, code := appendText(n, id(i), "hello "+id(i))
		require.Equal(t, state.CodeOK, code)
	}
	parked(t, n, contexts)
	// A loop counts its evictions after it has made them, so let each finish its step.
	for group := range state.Shards {
		done := make(chan struct{})
		n.groups[group].loop.box.do(func() { close(done) })
		<-done
	}
	var st Stats
	n.Stats(&st)
	require.EqualValues(t, contexts, st.Contexts)
	require.Eventually(t, func() bool { n.Stats(&st); return st.StateBytes < contexts*110 }, time.Minute, time.Millisecond)
	require.Greater(t, st.ParkedBytes, int64(contexts*100))

	parks := st.Parks
	require.GreaterOrEqual(t, parks, uint64(contexts))

	check := func(version uint64) {
		t.Helper()
		for i := range contexts {
			var v state.View
			require.Equal(t, state.CodeOK, n.Read([]byte(id(i)), &v))
			require.Equal(t, version, v.Version)
			require.Contains(t, windowText(&v), "hello "+id(i))
		}
	}
	check(1)
	parked(t, n, contexts) // without being written again
	n.Stats(&st)
	require.EqualValues(t, parks, st.Parks)

	for i := range contexts {
		_, code := appendText(n, id(i), "again")
		require.Equal(t, state.CodeOK, code)
	}
	parked(t, n, contexts)
	listed := 0
	for g := range uint32(state.Shards) {
		page, more, code := n.List(g, 0, ListMax, nil)
		require.Equal(t, state.CodeOK, code)
		require.False(t, more)
		for _, c := range page {
			var v state.View
			c.View(&v)
			require.EqualValues(t, 2, v.Version)
			listed++
		}
	}
	require.Equal(t, contexts, listed)
	parked(t, n, contexts)

	c, code := n.Context([]byte(id(3)))
	require.Equal(t, state.CodeOK, code)
	wake := make(chan struct{}, 1)
	c.Subscribe(wake)
	check(2)
	parked(t, n, contexts)
	require.Eventually(t, c.Replaced, time.Minute, time.Millisecond, "a stream keeps nothing in memory")
	_, code = appendText(n, id(3), "for the stream")
	require.Equal(t, state.CodeOK, code)
	parked(t, n, contexts)

	want := stateBytes(t, n)
	require.NoError(t, n.Close())

	o.ParkAfter = 0
	n = openNode(t, o)
	require.Equal(t, want, stateBytes(t, n))
	n.Stats(&st)
	require.EqualValues(t, contexts, st.Parked, "a start builds no context that the log does not touch")
	_, code = appendText(n, id(3), "after the restart")
	require.Equal(t, state.CodeOK, code)
	var v state.View
	require.Equal(t, state.CodeOK, n.Read([]byte(id(3)), &v))
	require.EqualValues(t, 4, v.Version)
	n.Stats(&st)
	require.EqualValues(t, contexts-1, st.Parked)
	require.NoError(t, n.Close())
}

// TestPressureParksSooner: where memory is short, contexts leave it long before their time, so that writes are taken that would
// be refused.
func TestPressureParksSooner(t *testing.T) { inFakeTime(t, testPressureParksSooner) }

func testPressureParksSooner(t *testing.T) {
	o := testOptions(walfs.NewMem())
	o.ParkAfter = time.Hour
	o.Memory.MessageLimit = 200 << 10
	n := openNode(t, o)
	for i := range 300 { // three times what the limit allows
		id := fmt.Sprint("c", i)
		require.Eventually(t, func() bool { return put(n, id) == state.CodeOK }, time.Minute, 10*time.Millisecond)
		require.Eventually(t, func() bool { _, code := appendText(n, id, "hello"); return code == state.CodeOK }, time.Minute, 10*time.Millisecond)
	}
	// All that may have been taken between two looks at the memory, and be refused from the next one on.
	var st Stats
	require.Eventually(t, func() bool { n.Stats(&st); return st.Parked > 0 }, time.Minute, 5*time.Millisecond)
	require.Eventually(t, func() bool { return put(n, "another") == state.CodeOK }, time.Minute, 10*time.Millisecond)
	require.NoError(t, n.Close())
}

// TestNodeParksUnderLoad: writers, readers, snapshots, spills and the sweep at once, then a restart; nothing is lost.
func TestNodeParksUnderLoad(t *testing.T) {
	const contexts, workers, rounds = 16, 4, 60
	disk := walfs.NewMem()
	o := testOptions(disk)
	o.ParkAfter = tickInterval
	o.TailKeep, o.SpillBytes = 5, 1
	n := openNode(t, o)
	for i := range contexts {
		require.Equal(t, state.CodeOK, put(n, fmt.Sprint("c", i)))
	}
	var wg sync.WaitGroup
	for w := range workers {
		wg.Add(1)
		go func() {
			defer wg.Done()
			rng := rand.New(rand.NewPCG(1, uint64(w)))
			for r := range rounds {
				id := fmt.Sprint("c", (w+workers*r)%contexts)
				before := uint64(0)
				var v state.View
				if n.Read([]byte(id), &v) == state.CodeOK {
					before = v.Last
				}
				if seq, code := appendText(n, id, "hello"); code != state.CodeOK || seq <= before {
					panic(fmt.Sprint(id, seq, code, before))
				}
				time.Sleep(time.Duration(rng.IntN(8)) * time.Millisecond)
			}
		}()
	}
	wg.Wait()
	parked(t, n, contexts)
	check := func() {
		total := uint64(0)
		for i := range contexts {
			var v state.View
			require.Equal(t, state.CodeOK, n.Read(fmt.Append(nil, "c", i), &v))
			total += v.Last
			out, next, err := n.AppendHistory(nil, fmt.Append(nil, "c", i), 1, v.Last, 1<<20)
			require.NoError(t, err)
			require.GreaterOrEqual(t, next, v.First, "%s", out)
		}
		require.EqualValues(t, workers*rounds, total)
	}
	check()
	require.NoError(t, n.Close())
	n = openNode(t, o)
	check()
	require.NoError(t, n.Close())
}
