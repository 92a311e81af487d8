package backup

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// corruptOnDisk waits until the only context that is parked is in an idle file, corrupts that, and
// starts the store again.
func (s *testStore) corruptOnDisk() *testStore {
	pattern := filepath.Join(s.dir, "idle", "*.hist")
	s.await("an idle file", func() bool {
		files, _ := filepath.Glob(pattern)
		snapshots, _ := filepath.Glob(filepath.Join(s.dir, "snap", "*.snap"))
		return len(files) > 0 && len(snapshots) > 0
	})
	s.stop()
	files, _ := filepath.Glob(pattern)
	for _, file := range files {
		flipBit(s.t, file)
	}
	return startStore(s.t, s.dir, shard.Options{})
}

// incompressible returns a text that fills most of its idle file.
func incompressible() string {
	var b strings.Builder
	for i := range 100 {
		b.WriteString(hashOf(fmt.Append(nil, i)))
	}
	return b.String()
}

func TestCorruptContextInTheStore(t *testing.T) {
	s, repo := startStore(t, t.TempDir(), shard.Options{ParkAfter: 100 * time.Millisecond}), newRepository(t)
	text, neighbor := incompressible(), sameShard("bad")
	s.add("bad", text)
	s.backUp(repo, Options{})
	s = s.corruptOnDisk()
	s.add(neighbor, "intact")
	require.Equal(t, "corrupt", s.texts("bad"))
	s.await("the status", func() bool { return strings.Contains(string(s.node.AppendStatus(nil)), `"corrupt_contexts":["bad"]`) })

	list, _, code := s.node.List(state.Of([]byte("bad")), 0, 10, nil)
	require.Equal(t, state.CodeOK, code)
	require.Equal(t, []bool{true, false}, []bool{list[0].Corrupt(), list[1].Corrupt()})

	// Even a full backup keeps the last good copy, so retention may go on.
	res := s.backUp(repo, Options{Full: true, Keep: Retention{Count: 1}})
	require.Equal(t, []Unreadable{{ID: "bad", Kept: true}}, res.Unreadable)
	require.Len(t, res.Deleted, 1)
	_, _, err := repo.RestoreContext(ctx, res.Manifest, s.transport, ContextOptions{ID: "bad", As: "copy"})
	require.NoError(t, err)
	require.Equal(t, text, s.texts("copy"))

	other := newRepository(t)
	s.backUp(other, Options{})
	without := s.backUp(other, Options{Keep: Retention{Count: 1}})
	require.Equal(t, []Unreadable{{ID: "bad"}}, without.Unreadable)
	require.Empty(t, without.Deleted)
	require.ElementsMatch(t, []string{neighbor, "copy"}, restorable(t, other, without.Manifest))
}

func TestPurgeAndReplaceCorruptContext(t *testing.T) {
	s, repo := startStore(t, t.TempDir(), shard.Options{ParkAfter: 100 * time.Millisecond}), newRepository(t)
	text := incompressible()
	s.submit(state.EncodePut(nil, &state.Put{ID: []byte("bad"), HasMetadata: true, Metadata: []byte(`{"user":"u1"}`)}))
	s.add("bad", text)
	m := s.backUp(repo, Options{}).Manifest
	s = s.corruptOnDisk()
	ofUser := func() (items []string) {
		q := &state.ListQuery{Pairs: []state.Pair{{Name: []byte("user"), Value: []byte("u1")}}, Limit: 10, MaxBytes: 1 << 20}
		page, _, code := s.node.Search(state.AllShards(), q)
		require.Equal(t, state.CodeOK, code)
		for _, item := range page.Items {
			items = append(items, string(item.JSON))
		}
		return items
	}
	require.Contains(t, strings.Join(ofUser(), ""), `"corrupt":true`)
	files, _ := filepath.Glob(filepath.Join(s.dir, "idle", "*.hist"))
	corrupt, err := os.ReadFile(files[0])
	require.NoError(t, err)
	sample := corrupt[len(corrupt)/3:][:32]

	_, _, err = repo.RestoreContext(ctx, m, s.transport, ContextOptions{ID: "bad", Replace: true})
	require.NoError(t, err)
	require.Equal(t, text, s.texts("bad"))
	require.Len(t, ofUser(), 1)
	require.Empty(t, s.node.Shard().CorruptContexts())
	s.await("the receipt", func() bool {
		e, _ := s.node.Erasure([]byte("bad"))
		return e.DoneMs > 0
	})
	left, _ := os.ReadFile(files[0]) // it may be deleted
	require.False(t, bytes.Contains(left, sample), "the corrupt record is erased")
	s.stop()
	require.Equal(t, text, startStore(t, s.dir, shard.Options{}).texts("bad"))
}
