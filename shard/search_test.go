package shard

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// listedIDs returns the ids on a page.
func listedIDs(t *testing.T, page *state.ListPage) (ids []string) {
	t.Helper()
	for _, x := range page.Items {
		var c struct{ ID string }
		require.NoError(t, json.Unmarshal(x.JSON, &c))
		ids = append(ids, c.ID)
	}
	return ids
}

// TestSearchShowsWhatWasAcknowledged: the context that was written last is the first of the newest,
// for a sole voter as for three.
func TestSearchShowsWhatWasAcknowledged(t *testing.T) {
	for _, voters := range []int{1, 3} {
		c := newTestCluster(t, voters, noSnapshots)
		for i := range 20 {
			c.put(fmt.Sprintf("ctx-%d", i))
		}
		rounds := 200
		if testing.Short() {
			rounds = 20
		}
		q := &state.ListQuery{Order: state.ByUpdated, Descending: true, Limit: 3, MaxBytes: 1 << 20}
		last := int64(0)
		for i := range rounds {
			id := fmt.Sprintf("ctx-%d", i%20)
			shard := state.Of([]byte(id))
			n := c.node(c.leader(shard))
			time.Sleep(time.Millisecond) // writes within one millisecond have no order
			_, code := appendText(n, id, "m")
			require.Equal(t, state.CodeOK, code)
			var only state.ShardSet
			only.Add(shard)
			page, served, code := n.Search(only, q)
			require.Equal(t, state.CodeOK, code)
			require.Equal(t, only, served)
			require.Equal(t, id, listedIDs(t, &page)[0])
			require.Contains(t, string(page.Items[0].JSON), fmt.Sprintf(`"last_seq":%d,`, i/20+1))
			require.GreaterOrEqual(t, page.Items[0].Key.Ms, last)
			last = page.Items[0].Key.Ms
		}
	}
}

// TestSearchSaysWhichShards: each node answers for those that it leads, and together they have all.
func TestSearchSaysWhichShards(t *testing.T) {
	c := newTestCluster(t, 3, noSnapshots)
	c.put("x")
	q := &state.ListQuery{Limit: 10, MaxBytes: 1 << 20}
	require.Eventually(t, func() bool { // once every shard has a leader
		left, shards, found := state.AllShards(), 0, 0
		for id := range uint64(3) {
			page, served, code := c.node(id+1).Search(state.AllShards(), q)
			require.Equal(t, served == state.AllShards(), code == state.CodeOK)
			left = left.Without(served)
			shards += served.Len()
			found += len(page.Items)
		}
		return left.Len() == 0 && shards == state.Shards && found == 1
	}, time.Minute, time.Millisecond)
}

// TestSearchOfOneNode: what is on disk only is found, also after a restart, and stays there.
func TestSearchOfOneNode(t *testing.T) {
	const contexts = 60
	disk := walfs.NewMem()
	o := testOptions(disk)
	o.ParkAfter = 2 * tickInterval
	n := openNode(t, o)
	for i := range contexts {
		r := AcquireRequest()
		id := fmt.Appendf(nil, "ctx-%02d", i)
		r.Cmd = state.EncodePut(r.Cmd, &state.Put{ID: id, HasMetadata: true, Metadata: fmt.Appendf(nil, `{"user":"u%d"}`, i%6)})
		n.Do(state.Of(id), r)
		require.Equal(t, state.CodeOK, r.Result.Code)
		ReleaseRequest(r)
	}
	q := &state.ListQuery{Pairs: []state.Pair{{Name: []byte("user"), Value: []byte("u4")}}, Order: state.ByID, Limit: 4, MaxBytes: 1 << 20}
	check := func() {
		t.Helper()
		page, served, code := n.Search(state.AllShards(), q)
		require.Equal(t, state.CodeOK, code)
		require.Equal(t, state.AllShards(), served)
		require.Equal(t, []string{"ctx-04", "ctx-10", "ctx-16", "ctx-22"}, listedIDs(t, &page))
		require.True(t, page.More)
	}
	check()
	parked(t, n, contexts)
	check()
	parked(t, n, contexts)
	require.NoError(t, n.Close())
	_, served, code := n.Search(state.AllShards(), q)
	require.NotEqual(t, state.CodeOK, code)
	require.Zero(t, served.Len(), "a node that is closed lists nothing, and does not hang")
	n = openNode(t, o)
	check()
	require.NoError(t, n.Close())
}

func TestListByIDStartsTheSort(t *testing.T) {
	c := newTestCluster(t, 1, noSnapshots)
	for i, count := 0, 0; count < 100; i++ {
		id := fmt.Sprint("ctx-", i)
		if state.Of([]byte(id)) == 0 {
			c.put(id)
			count++
		}
	}
	n := c.node(c.leader(0))
	list := func() {
		page, _, code := n.Search(state.AllShards(), &state.ListQuery{Order: state.ByID, Limit: 200, MaxBytes: 1 << 20})
		require.Equal(t, state.CodeOK, code)
		require.Len(t, page.Items, 100)
		require.IsIncreasing(t, listedIDs(t, &page))
	}
	n.idSorter.running.Lock() // as during the sort of another shard
	list()
	n.idSorter.running.Unlock()
	require.True(t, state.WantsSortedIDs(n.groups[0].live.Load()))

	list()
	n.idSorter.running.Lock() // waits for the sort
	defer n.idSorter.running.Unlock()
	list()
	require.False(t, state.WantsSortedIDs(n.groups[0].live.Load()))
}
