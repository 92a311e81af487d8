package shard

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// storeWithAllKindsOfFiles returns a stopped node with segments, snapshots and history files, and
// the texts of its contexts.
func storeWithAllKindsOfFiles(t *testing.T) (*walfs.Mem, Options, map[string][]string) {
	mem := walfs.NewMem()
	o := testOptions(mem)
	o.TailKeep, o.SpillBytes = 10, 1<<10
	want := map[string][]string{}
	add := func(n *Node, id, text string) {
		if want[id] == nil {
			require.Equal(t, state.CodeOK, put(n, id))
		}
		_, code := appendText(n, id, text)
		require.Equal(t, state.CodeOK, code)
		want[id] = append(want[id], text)
	}
	for life := range 2 {
		n := openNode(t, o)
		var st history.Stats
		for i := 0; i < 250 || st.Messages == 0; i++ {
			add(n, "long", fmt.Sprint(life, i, strings.Repeat("h", 300)))
			n.history.Stats(&st)
		}
		add(n, "short", fmt.Sprint("life ", life))
		require.NoError(t, n.Close())
	}
	return mem, o, want
}

// Without any one of its files, or with half of it, a node has all messages or does not start.
func TestMissingOrTruncatedFile(t *testing.T) {
	suite.AllShards(t)
	mem, o, want := storeWithAllKindsOfFiles(t)
	for _, dir := range []string{datadir.WALDir(o.Dir), datadir.SnapDir(o.Dir), datadir.HistoryDir(o.Dir)} {
		names, err := mem.List(dir)
		require.NoError(t, err)
		refused := 0
		for _, name := range names {
			for _, keep := range []int64{-1, 8192} {
				o.FS = mem.Crash(rand.New(rand.NewPCG(1, 1)), walfs.CrashOptions{Keep: 100})
				cutFile(t, o.FS, filepath.Join(dir, name), keep)
				n, err := Open(o)
				if err != nil {
					// The error names the file or, if that is gone, its shard. And it has a remedy.
					shard, _, _ := strings.Cut(name, "-")
					require.Regexp(t, regexp.QuoteMeta(name)+` is corrupt|shard `+shard+`: .* (is|are) missing`, err.Error())
					require.ErrorContains(t, err, "a backup")
					refused++
					continue
				}
				awaitReady(t, n)
				for id := range want {
					require.Equal(t, want[id], texts(t, n, id), "%s cut to %d", name, keep)
				}
				require.NoError(t, n.Close())
			}
		}
		require.NotZero(t, refused, dir)
	}
}

// cutFile keeps at most keep bytes and at most half of a file. A negative keep removes it.
func cutFile(t *testing.T, fs wal.FS, path string, keep int64) {
	if keep < 0 {
		require.NoError(t, fs.Remove(path))
		return
	}
	f, err := fs.Open(path)
	require.NoError(t, err)
	size, err := f.Size()
	require.NoError(t, err)
	require.NoError(t, f.Truncate(min(keep, size/2)))
}

// A single node whose directory is removed acknowledges nothing, and can still be exported.
func TestDirectoryRemovedUnderANode(t *testing.T) { inFakeTime(t, testDirectoryRemovedUnderANode) }

func testDirectoryRemovedUnderANode(t *testing.T) {
	o := testOptions(wal.OS())
	o.Dir, o.RequestTimeout = t.TempDir(), time.Second
	n := openNode(t, o)
	require.Equal(t, state.CodeOK, put(n, "x"))
	_, code := appendText(n, "x", "before")
	require.Equal(t, state.CodeOK, code)
	require.Eventually(t, func() bool { return os.RemoveAll(o.Dir) == nil }, 10*time.Second, time.Millisecond)
	for range 3 {
		_, code = appendText(n, "x", "after")
		require.NotEqual(t, state.CodeOK, code)
	}
	require.Equal(t, state.CodeUnavailable, code)
	ready, why := n.Ready()
	require.False(t, ready)
	require.Equal(t, "data_removed", why)
	require.Equal(t, []string{"before"}, texts(t, n, "x"))
	require.ErrorIs(t, n.Close(), wal.ErrRemoved)
}
