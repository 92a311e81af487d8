package upkeep

import (
	"bytes"
	"io"
	"math"
	"math/rand/v2"
	"path/filepath"
	"slices"

	"github.com/klauspost/compress/zstd"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/shard/history"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
)

// These helpers judge a worker by the files that a power loss would leave, and not by what it reports.

// afterPowerLoss returns a copy of the disk without all that was not synced.
func (s *script) afterPowerLoss() *walfs.Mem {
	return s.disk.Crash(rand.New(rand.NewPCG(1, 1)), walfs.CrashOptions{})
}

// requireErased checks that no file has the text, and that a power loss would not bring it back.
func (s *script) requireErased(text string) {
	s.t.Helper()
	require.Empty(s.t, s.foldersOn(s.disk, text))
	require.Empty(s.t, s.foldersWith(text), "after a power loss")
}

// foldersWith returns the folders that durably have the text.
func (s *script) foldersWith(text string) []string { return s.foldersOn(s.afterPowerLoss(), text) }

// foldersOn returns the folders in which any file has the text, compressed or not.
func (s *script) foldersOn(disk walfs.FS, text string) (folders []string) {
	for _, folder := range []string{"history", "idle", "snap", "wal"} {
		hasText := func(path string) bool { return bytes.Contains(s.expand(s.read(disk, path)), []byte(text)) }
		if slices.ContainsFunc(s.paths(disk, folder), hasText) {
			folders = append(folders, folder)
		}
	}
	return folders
}

func (s *script) paths(disk walfs.FS, folder string) (paths []string) {
	dir := filepath.Join(dataDir, folder)
	names, err := disk.List(dir)
	require.NoError(s.t, err)
	for _, name := range names {
		paths = append(paths, filepath.Join(dir, name))
	}
	return paths
}

func (s *script) read(disk walfs.FS, path string) []byte {
	f, err := disk.Open(path)
	require.NoError(s.t, err)
	data, err := io.ReadAll(io.NewSectionReader(f, 0, math.MaxInt64))
	require.NoError(s.t, err)
	return data
}

// expand returns a file followed by the content of its zstd frames. It uses no index, so it also finds
// text that nothing refers to. Snapshots need no such help: Snappy keeps a new string as it is.
func (s *script) expand(file []byte) []byte {
	const magic = "\x28\xb5\x2f\xfd"
	decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1))
	require.NoError(s.t, err)
	defer decoder.Close()
	all := slices.Clip(file)
	for {
		at := bytes.Index(file, []byte(magic))
		if at < 0 {
			return all
		}
		content, _ := decoder.DecodeAll(file[at:], nil) // fails at the bytes after the frame
		all = append(all, content...)
		file = file[at+len(magic):]
	}
}

// reopen opens the cold tier as a start after a power loss would. Corruption fails the test.
func (s *script) reopen() (*history.Store, *history.Idle) {
	old, err := history.Open(history.Options{FS: s.afterPowerLoss(), Dir: datadir.HistoryDir(dataDir), Shards: state.Shards})
	require.NoError(s.t, err)
	s.t.Cleanup(old.Close)
	idle, err := old.OpenIdle(datadir.IdleDir(dataDir), nil)
	require.NoError(s.t, err)
	return old, idle
}

// spilled returns the messages of a context that have left memory, as the files have them.
func (s *script) spilled(id []byte) string {
	var v state.View
	s.replica.machine.Lookup(id).View(&v)
	require.Greater(s.t, v.First, uint64(1), "nothing was spilled")
	old, _ := s.reopen()
	page, next, err := old.Append(nil, s.shard.id, v.HistoryID(), 1, v.First-1, 1<<30)
	require.NoError(s.t, err)
	require.Equal(s.t, v.First, next)
	return string(page)
}

// requireRecords checks that the files have every record that the machine refers to.
func (s *script) requireRecords() {
	refs := s.replica.machine.ColdRefs()
	require.NotEmpty(s.t, refs)
	_, idle := s.reopen()
	for _, ref := range refs {
		_, err := idle.Read(nil, s.shard.id, ref)
		require.NoError(s.t, err)
	}
}

// corrupt flips a bit in the first block of a file of the cold tier.
func (s *script) corrupt(path string) {
	const inFirstBlock = 80
	require.NoError(s.t, s.disk.Flip(path, inFirstBlock, 0))
}
