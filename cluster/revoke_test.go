package cluster

import (
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// TestRevokedTokens reach every node from any of them, and outlive a restart.
func TestRevokedTokens(t *testing.T) { inFakeTime(t, testRevokedTokens) }

func testRevokedTokens(t *testing.T, r *rig) {
	r.found(nil, "n1", "n2", "n3")
	ends := time.Now().Add(time.Hour)
	for i, name := range []string{"n1", "n2", "n3"} {
		key := [16]byte{byte(i + 1)}
		r.wait(name+" revokes a token", func() bool { return r.nodes[name].Revoke(key, ends) == nil })
		require.True(t, r.nodes[name].IsRevoked(key))
		r.wait("all nodes know the token", func() bool {
			return r.nodes["n1"].IsRevoked(key) && r.nodes["n2"].IsRevoked(key) && r.nodes["n3"].IsRevoked(key)
		})
	}
	require.False(t, r.nodes["n1"].IsRevoked([16]byte{9}))
	n := r.nodes["n2"]
	n.stop()
	n.start([]string{r.nodes["n1"].addr})
	require.True(t, n.IsRevoked([16]byte{1}), "as soon as the node is open")
}

func TestTenantCannotUseTheRevocationsOfOthers(t *testing.T) {
	inFakeTime(t, testTenantCannotUseTheRevocationsOfOthers)
}

func testTenantCannotUseTheRevocationsOfOthers(t *testing.T, r *rig) {
	r.found(nil, "n1")
	n := r.nodes["n1"]
	r.wait("the newest state machine version", func() bool { return n.Map().Rules == state.NewestRules })
	const tenants = place.MaxRevoked/2 - 1 // each has two entries
	revoke := func(tenant string, token byte, ends time.Duration) error {
		return n.RevokeFor(tenant, tenants, [16]byte{token}, time.Now().Add(ends))
	}
	require.NoError(t, revoke("shop:", 1, time.Hour))
	require.NoError(t, revoke("shop:", 2, -2*time.Hour))
	require.NoError(t, revoke("shop:", 3, time.Hour), "an expired token makes room")
	require.ErrorIs(t, revoke("shop:", 4, time.Hour), ErrRevokedShare)
	require.NoError(t, revoke("shop:", 3, time.Hour), "a repetition needs no room")
	require.NoError(t, revoke("bank:", 5, time.Hour))
	require.NoError(t, revoke("", 6, time.Hour))
	for token, want := range map[byte]bool{1: true, 3: true, 4: false, 5: true, 6: true} {
		require.Equal(t, want, n.IsRevoked([16]byte{token}), token)
	}
}
