package main

import (
	"maps"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// TestRescueKeepsTheStore rescues one directory three times: intact, and with two kinds of a lost
// identity.
func TestRescueKeepsTheStore(t *testing.T) {
	suite.Sequential(t)
	dir := t.TempDir()
	identity := filepath.Join(dir, "node.json")
	n := openSingle(t, dir, shard.Options{})
	n.do("a", state.EncodePut(nil, &state.Put{ID: []byte("a")}))
	want := []string{n.say("a", 0)}
	name, store := n.dir.Identity.Name, n.StoreID()
	backedUp := func() bool { return n.UpdateRecovery(func(r *place.Recovery) { r.BackupMs = 7 }) == nil }
	require.Eventually(t, backedUp, time.Minute, time.Millisecond)
	n.close()
	for _, lose := range []func() error{nil, func() error { return os.Truncate(identity, 0) }, func() error { return os.Remove(identity) }} {
		if lose != nil {
			require.NoError(t, lose())
			_, err := found.OpenDirectory(dir, "")
			require.ErrorContains(t, err, "fastpaca rescue")
		}
		before := contents(t, dir)
		code, said := command("rescue", dir)
		require.Zero(t, code, said)
		require.True(t, maps.Equal(before, contents(t, dir)), "without --yes, no file changes")

		code, said = command("rescue", "--yes", dir)
		require.Zero(t, code, said)
		n = openSingle(t, dir, shard.Options{})
		require.NoError(t, n.Sync(place.Group))
		require.Equal(t, want, n.texts("a"))
		require.Equal(t, name, n.dir.Identity.Name)
		require.Equal(t, store, n.StoreID())
		require.NotEqual(t, store, n.ClusterID())
		require.EqualValues(t, 7, n.Recovery().BackupMs)
		n.close()
	}
}
