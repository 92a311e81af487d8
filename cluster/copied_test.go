package cluster

import (
	"os"
	"testing"

	"github.com/fastpaca/context-store/cluster/found"
	"github.com/stretchr/testify/require"
)

// TestCopyBesideItsOriginal: a node does not start on a copy of a data directory that is in use.
// It starts there when the original is gone.
func TestCopyBesideItsOriginal(t *testing.T) { inFakeTime(t, testCopyBesideItsOriginal) }

func testCopyBesideItsOriginal(t *testing.T, r *rig) {
	r.found(nil, "a", "b", "c")
	c, moved := r.nodes["c"], r.listen("moved")
	c.stop()
	moved.path = t.TempDir()
	require.NoError(t, os.CopyFS(moved.path, os.DirFS(c.path)))
	c.start(r.seeds)
	dir, err := found.OpenDirectory(moved.path, "c")
	require.NoError(t, err)
	_, err = Open(Options{
		Dir: dir, Advertise: moved.addr, Seeds: r.seeds, Secret: []byte("secret"), Dial: r.network.Dial,
	})
	require.ErrorContains(t, err, "is one of two copies")
	require.NoError(t, dir.Close())

	c.stop()
	moved.name = "c"
	moved.start(r.seeds)
	r.waitReady("a", "b", "moved")
}
