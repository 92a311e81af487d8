package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func withAPIKey(o *Options) { o.HasAPIKey = true }

func TestNodeWithoutAKeyCannotJoin(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		r.found(withAPIKey, "a")
		b := r.join("b", r.seeds...)
		b.staysUnready("raft_sync")
		require.Empty(t, b.ClusterID())
		require.Equal(t, 1, b.logged("api_key_missing"))

		b.stop()
		b.start(r.seeds, withAPIKey)
		r.waitReady("a", "b")
	})
}

func TestNodeWithAKeyCanJoinOthersWithout(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		r.found(nil, "a")
		b := r.listen("b").start(r.seeds, withAPIKey)
		r.waitReady("a", "b")
		require.Zero(t, b.logged("api_key_missing"))
	})
}

func TestNodesWithAndWithoutAKeyFormNoCluster(t *testing.T) {
	names := []string{"a", "b", "c"}
	for _, keyless := range []string{"a", "c"} { // the founder, and another
		inFakeTime(t, func(t *testing.T, r *rig) {
			for _, name := range names {
				r.seeds = append(r.seeds, r.listen(name).addr)
			}
			for _, name := range names {
				r.nodes[name].start(r.seeds, func(o *Options) { o.HasAPIKey = name != keyless })
			}
			r.nodes[keyless].staysUnready("raft_sync")
			for _, n := range r.nodes {
				require.Empty(t, n.ClusterID(), n.name)
				require.Positive(t, n.logged("api_key_missing"), n.name)
			}

			r.nodes[keyless].stop()
			r.nodes[keyless].start(r.seeds, withAPIKey)
			r.waitReady(names...)
		})
	}
}
