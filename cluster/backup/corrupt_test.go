package backup

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// restorable returns the contexts that Restore would write. It builds the shards in memory,
// which saves 256 snapshots.
func restorable(t *testing.T, repo *Repository, m *Manifest) (ids []string) {
	top, err := repo.root(ctx, m)
	require.NoError(t, err)
	for id := range uint32(state.Shards) {
		require.NoError(t, repo.withContent(ctx, id, &top.Shards[id], func(Loss) {}, func(c shardContent) error {
			built, _, _, err := (&packReader{Repository: repo}).loadShard(ctx, id, &top.Shards[id], c)
			if err == nil {
				for _, c := range built.Stamps(0, built.Places(), true) {
					ids = append(ids, c.ID)
				}
			}
			return err
		}))
	}
	return ids
}

// TestEveryFileCorrupt corrupts each file of an incremental backup in turn.
func TestEveryFileCorrupt(t *testing.T) {
	suite.AllShards(t) // its ids must be in different shards
	suite.Sequential(t)
	s, intact := startStore(t, t.TempDir(), shard.Options{}), newRepository(t)
	all := []string{"a", "b", sameShard("a")}
	s.add("a", "first")
	s.add("b", "first")
	s.add(sameShard("b"), "purged")
	s.submit(state.EncodePurge(nil, []byte(sameShard("b"))))
	s.backUp(intact, Options{})
	s.add(all[2], "in a second pack and a second index")
	s.backUp(intact, Options{Keep: Retention{Count: 1}})

	kinds := map[string]bool{}
	for i, name := range intact.files(t) {
		repo := intact.clone(t)
		path := repo.files(t)[i]
		flipBit(t, path)
		m, err := repo.Verify(ctx, "", nil)
		require.ErrorContains(t, err, filepath.Base(name)+" is corrupt")

		var losses Losses
		if errors.As(err, &losses) {
			want := slices.Clone(all)
			for _, l := range losses {
				kinds["pack"] = kinds["pack"] || len(l.Contexts) > 0
				kinds["index"] = kinds["index"] || l.Index
				kinds["receipts"] = kinds["receipts"] || l.Receipts
				want = slices.DeleteFunc(want, func(id string) bool {
					return slices.Contains(l.Contexts, id) || l.Index && state.Of([]byte(id)) == l.Shard
				})
			}
			require.NotEmpty(t, want)
			require.ElementsMatch(t, want, restorable(t, repo, m), name)
		}

		next := s.backUp(repo, Options{Keep: Retention{Count: 1}})
		require.Len(t, next.Deleted, 1)
		_, err = repo.Verify(ctx, "", nil)
		require.NoError(t, err, name)
		require.ElementsMatch(t, all, restorable(t, repo, next.Manifest))
	}
	require.Equal(t, map[string]bool{"pack": true, "index": true, "receipts": true}, kinds)
}

func TestSkipCorruptAndStandby(t *testing.T) {
	s, repo := startStore(t, t.TempDir(), shard.Options{}), newRepository(t)
	// Contexts with equal messages of the same millisecond would share one pack.
	s.add("lost", "other text")
	s.add("intact", "text")
	m := s.backUp(repo, Options{}).Manifest
	require.NoError(t, repo.eachEntry(ctx, m, func(e *entry) {
		if e.ID == "lost" {
			require.NoError(t, os.Remove(filepath.Join(repo.location, objectDir, e.Fields.Pack)))
		}
	}))
	dir := t.TempDir()
	require.True(t, IsCorrupt(repo.Restore(ctx, m, dir, nil, nil)))
	var named []string
	require.NoError(t, repo.Restore(ctx, m, dir, nil, func(l Loss) { named = append(named, l.Contexts...) }))
	require.Equal(t, []string{"lost"}, named)
	drill := startStore(t, dir, shard.Options{})
	require.Equal(t, "text", drill.texts("intact"))
	require.Equal(t, "not_found", drill.texts("lost"))

	before := repo.files(t)
	_, err := repo.Backup(ctx, drill.transport, Options{Keep: Retention{Count: 1}})
	require.ErrorContains(t, err, "--allow-standby")
	require.Equal(t, before, repo.files(t))
	drill.backUp(newRepository(t), Options{})
	require.Equal(t, []string{m.ID}, drill.backUp(repo, Options{Keep: Retention{Count: 1}, AllowStandby: true}).Deleted)
}

func TestRetentionWithBrokenManifests(t *testing.T) {
	suite.Sequential(t)
	s, repo := startStore(t, t.TempDir(), shard.Options{}), newRepository(t)
	s.add("secret", "text")
	first, second := s.backUp(repo, Options{}), s.backUp(repo, Options{})
	flipBit(t, filepath.Join(repo.location, manifestKey(second.ID)))
	third := s.backUp(repo, Options{Keep: Retention{Count: 2}})
	require.Empty(t, third.Deleted, "a corrupt backup does not count as kept")
	require.Zero(t, third.ReadContexts)

	var pack string
	require.NoError(t, repo.eachEntry(ctx, first.Manifest, func(e *entry) { pack = e.Fields.Pack }))
	s.submit(state.EncodePurge(nil, []byte("secret")))
	require.NoError(t, os.RemoveAll(filepath.Join(repo.location, manifestDir)))
	s.backUp(repo, Options{Full: true, Keep: Retention{Count: 1}})
	require.NoFileExists(t, filepath.Join(repo.location, objectDir, pack))
}
