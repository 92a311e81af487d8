package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// TestColdTierIsRepairedFromPeers: three kinds of damage on one node, each in a shard of its own.
func TestColdTierIsRepairedFromPeers(t *testing.T) { inFakeTime(t, testColdTierIsRepairedFromPeers) }

func testColdTierIsRepairedFromPeers(t *testing.T, r *rig) {
	idle := func(o *Options) { o.Shard.ParkAfter = 200 * time.Millisecond }
	r.found(idle, "a", "b", "c")
	a, c := r.nodes["a"], r.nodes["c"]
	stats := func(n *rigNode) (s shard.Stats) { n.Stats(&s); return s }
	// The last is written to while its record is corrupt, so that c must not lead it.
	keys := []string{"flipped", "deleted", leftToOthers(r, c)}
	for _, key := range keys {
		require.Equal(t, state.CodeOK, r.answer(key, func() state.Code { return a.put(key) }))
	}
	r.wait("all are idle", func() bool { return stats(a).Parked == 3 && stats(r.nodes["b"]).Parked == 3 && stats(c).Parked == 3 })
	fileOf := func(key string) string {
		paths, err := filepath.Glob(filepath.Join(c.path, "idle", fmt.Sprintf("%03d-*.hist", state.Of([]byte(key)))))
		require.NoError(t, err)
		return paths[len(paths)-1]
	}
	flip := func(key string) {
		b, err := os.ReadFile(fileOf(key))
		require.NoError(t, err)
		b[110] ^= 1
		require.NoError(t, os.WriteFile(fileOf(key), b, 0o600))
	}

	flip(keys[2])
	require.Equal(t, state.CodeOK, r.answer("a write", func() state.Code { return a.put(keys[2]) }))
	r.wait("c has applied the write", func() bool {
		group := state.Of([]byte(keys[2]))
		s := stats(c)
		return s.Rebuilt+s.Repaired > 0 && s.Rebuilt == s.Lost && c.Shard().Applied(group) == a.Shard().Applied(group)
	})

	c.stop()
	flip(keys[0])
	require.NoError(t, os.Remove(fileOf(keys[1])))
	c.start(r.seeds, idle, func(o *Options) { o.Shard.ScrubEvery = 100 * time.Millisecond })
	r.wait("both are repaired without a request", func() bool { return stats(c).Repaired == 2 })
	require.Zero(t, stats(c).Lost)
	r.waitReady("a", "b", "c")
	for _, key := range keys {
		ctx, code := c.Shard().Replica([]byte(key))
		require.Equal(t, state.CodeOK, code, key)
		require.Equal(t, key, ctx.ID())
	}
	require.Empty(t, c.serveRecord([]byte("short"), nil))
	require.Empty(t, c.serveInventory([]byte{0, 9, 0, 0}, nil))
}
