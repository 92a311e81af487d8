package cluster

import (
	"fmt"
	"testing"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/internal/suite"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

func TestFiveNodesLoseTwo(t *testing.T) {
	suite.Need(t, suite.Long)
	inFakeTime(t, testFiveNodesLoseTwo)
}

func testFiveNodesLoseTwo(t *testing.T, r *rig) {
	r.found(nil, "a", "b", "c", "d", "e")
	a, pm := r.nodes["a"], r.nodes["a"].Map()
	d, e := r.nodes["d"].member.Load().id, r.nodes["e"].member.Load().id
	lost, key := 0, ""
	for group := range uint32(place.Shards) {
		if wanted(pm, group, d) && wanted(pm, group, e) {
			lost++
		}
	}
	for i := 0; key == "" || wanted(pm, state.Of([]byte(key)), d); i++ {
		key = fmt.Sprint("key-", i)
	}
	require.Greater(t, lost, 50)
	reports := func(names ...string) {
		for _, name := range names {
			r.wait(name+" is ready and reports the lost shards", func() bool {
				ready, _ := r.nodes[name].Ready()
				return ready && r.nodes[name].UnavailableShards() == lost
			})
		}
	}
	r.nodes["d"].stop()
	r.nodes["e"].stop()
	reports("a", "b", "c")
	require.Equal(t, state.CodeOK, r.answer("a write", func() state.Code { return a.put(key) }))

	r.nodes["c"].stop()
	r.wait("a minority is not ready", func() bool { _, why := a.Ready(); return why == "raft_sync" })
	r.nodes["c"].start(r.seeds) // during the outage
	reports("a", "b", "c")
}
