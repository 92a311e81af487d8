package backup

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/shard"
)

// addMacMetadata does to a tree what the Finder and tar do on macOS.
func addMacMetadata(t *testing.T, root string) {
	var paths []string
	require.NoError(t, filepath.WalkDir(root, func(path string, entry fs.DirEntry, err error) error {
		if entry.IsDir() {
			paths = append(paths, filepath.Join(path, ".DS_Store"))
		} else {
			paths = append(paths, filepath.Join(filepath.Dir(path), "._"+entry.Name()))
		}
		return err
	}))
	for _, path := range paths {
		require.NoError(t, os.WriteFile(path, []byte("attributes"), 0o600))
	}
}

func TestRestoreWithMacMetadataAndALogVolume(t *testing.T) {
	s, repo, dir := startStore(t, t.TempDir(), shard.Options{}), newRepository(t), t.TempDir()
	s.add("chat", "first")
	s.backUp(repo, Options{})
	addMacMetadata(t, repo.location)
	s.add("chat", "second")
	s.backUp(repo, Options{Keep: Retention{Count: 1}})
	m, err := repo.Manifest(ctx, "")
	require.NoError(t, err)

	require.NoError(t, os.MkdirAll(filepath.Join(dir, "wal", "lost+found"), 0o700))
	addMacMetadata(t, dir)
	require.NoError(t, repo.Restore(ctx, m, dir, nil, nil))
	require.NoError(t, repo.Restore(ctx, m, dir, nil, nil), "it can be repeated")
	addMacMetadata(t, dir)
	require.Equal(t, s.texts("chat"), startStore(t, dir, shard.Options{}).texts("chat"))
}

func TestRestoreRejectsOtherFiles(t *testing.T) {
	for _, name := range []string{".hidden", "wal", "wal/1.wal", "idle/1.hist", "photos/.DS_Store"} {
		dir := t.TempDir()
		path := filepath.Join(dir, name)
		require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
		require.NoError(t, os.WriteFile(path, nil, 0o600))
		require.ErrorContains(t, beginRestore(dir, &cluster.RestoreState{}), "is not empty", name)
	}
}

func TestVerifyBeforeTheFirstStart(t *testing.T) {
	s, repo := startStore(t, t.TempDir(), shard.Options{}), newRepository(t)
	s.add("chat", "text")
	t.Chdir(t.TempDir())
	require.NoError(t, repo.Restore(ctx, s.backUp(repo, Options{}).Manifest, "data", nil, nil))
	contents, err := cluster.VerifyRestored("data")
	require.NoError(t, err)
	require.Equal(t, 1, contents.Contexts)
	require.NoDirExists(t, "data/wal")

	for _, pattern := range []string{"data/idle/*", "data/snap/*"} {
		paths, _ := filepath.Glob(pattern)
		require.NoError(t, os.Rename(paths[0], "aside"))
		_, err = cluster.VerifyRestored("data")
		require.ErrorContains(t, err, "restore again", pattern)
		require.NoError(t, os.Rename("aside", paths[0]))
	}
	unfinished := cluster.RestoreState{}
	require.NoError(t, unfinished.Write("data"))
	_, err = cluster.VerifyRestored("data")
	require.ErrorContains(t, err, "unfinished restore")
}
