package released

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// TestFixturesHaveParts: the directories that TestDataDirectory opens have both kinds of parts, if
// their release can write them.
func TestFixturesHaveParts(t *testing.T) {
	require.GreaterOrEqual(t, Newest().Rules, uint32(state.RulesParts))
	for i, release := range Recorded() {
		if release.Rules < state.RulesParts {
			continue
		}
		for _, name := range []string{"killed", "stopped"} {
			fixture := fmt.Sprintf("%d/%s", i+1, name)
			t.Run(fixture, func(t *testing.T) {
				dir := filepath.Join(t.TempDir(), "data")
				require.NoError(t, Unpack("testdata/"+fixture+".tar.zst", dir))
				runs, receipts := 0, 0
				for _, ref := range coldRefs(t, dir, crowdShard) {
					switch {
					case ref.HasTwin():
						receipts++
					case ref.IsPart():
						runs++
					}
				}
				require.Greater(t, runs, 1, "parts with contexts")
				require.NotZero(t, receipts, "parts with receipts")
			})
		}
	}
}

// coldRefs returns the records in the cold tier to which the newest snapshot of a shard refers.
func coldRefs(t *testing.T, dir string, shard uint32) history.Refs {
	t.Helper()
	store, err := history.Open(history.Options{Dir: datadir.HistoryDir(dir), Shards: state.Shards})
	require.NoError(t, err)
	defer store.Close()
	idle, err := store.OpenIdle(datadir.IdleDir(dir), nil)
	require.NoError(t, err)

	snapshots, err := datadir.Dir{FS: walfs.OS(), Path: dir}.Newest()
	require.NoError(t, err)
	require.Contains(t, snapshots, shard)
	file, err := walfs.OS().Open(snapshots[shard].Path)
	require.NoError(t, err)
	size, err := file.Size()
	require.NoError(t, err)

	records := state.NewRecordFile(file, snapshots[shard].Path)
	records.ReadPartsWith(func(dst []byte, ref history.Ref) ([]byte, error) { return idle.Read(dst, shard, ref) })
	machine, _, err := state.OpenSnapshot(records, size, true)
	require.NoError(t, err)
	defer records.Release()
	return machine.ColdRefs()
}
