package backup

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// compactedChat returns a store whose context "chat" has three messages and an empty window.
func compactedChat(t *testing.T) *testStore {
	s := startStore(t, t.TempDir(), shard.Options{TailKeep: 2, SpillBytes: 1})
	for i := range 3 {
		s.add("chat", fmt.Sprint("text ", i+1))
	}
	s.submit(state.BeginCompact(nil, state.AppendHeader{ID: []byte("chat")}))
	return s
}

func newShardJob(s *testStore, repo *Repository) *shardJob {
	return &shardJob{
		job: &job{Repository: repo, store: s.transport, written: map[string]bool{}}, id: state.Of([]byte("chat")),
		base: newListing(), next: newListing(), delta: index{Packs: map[string]pack{}},
	}
}

func TestLastMessageLeavesMemoryDuringABackup(t *testing.T) {
	s := compactedChat(t)
	j := newShardJob(s, newRepository(t))
	captured, err := j.capture(ctx, []uint32{0}, true, 0)
	require.NoError(t, err)
	s.await("the captured messages have left memory", func() bool {
		s.add("chat", strings.Repeat("later ", 5000))
		s.submit(state.BeginCompact(nil, state.AppendHeader{ID: []byte("chat")}))
		var v state.View
		s.node.Read([]byte("chat"), &v)
		return v.First > 3
	})
	require.ErrorIs(t, j.messages(ctx, &captured[0], &entry{}, nil), shard.ErrChanged, "the context is captured again")
}

// rewriteChat changes the messages of "chat" in a backup, and returns the new manifest.
func rewriteChat(t *testing.T, s *testStore, repo *Repository, change func([]ring.Stored)) *Manifest {
	m, j := s.backUp(repo, Options{}).Manifest, newShardJob(s, repo)
	top, err := repo.root(ctx, m)
	require.NoError(t, err)
	j.loadBase(ctx, top.Shards[j.id].Contexts)
	j.next.entries = j.base.entries
	chat := j.next.entries[0]
	msgs, err := (&packReader{Repository: repo}).run(ctx, chat.Runs[0])
	require.NoError(t, err)
	change(msgs)
	require.NoError(t, j.add(ctx, &chat.Runs[0].frame, state.AppendRun(nil, msgs)))
	require.NoError(t, j.flush(ctx))
	j.delta.Entries = []*entry{chat}
	top.Shards[j.id].Contexts, err = j.putIndex(ctx)
	require.NoError(t, err)
	m.Root, err = j.put(ctx, j.compressJSON(top))
	require.NoError(t, err)
	return m
}

// Commit 80abef5 wrote such backups.
func TestRestoreWithoutDetailsOfTheLastMessage(t *testing.T) {
	suite.Sequential(t)
	repo, dir := newRepository(t), t.TempDir()
	m := rewriteChat(t, compactedChat(t), repo, func(msgs []ring.Stored) {
		for i := range msgs {
			msgs[i].Version = 0
		}
	})
	require.NoError(t, repo.Restore(ctx, m, dir, nil, nil))
	s := startStore(t, dir, shard.Options{})
	s.add("chat", "text 4")
	var v state.View
	require.Equal(t, state.CodeOK, s.node.Read([]byte("chat"), &v))
	require.EqualValues(t, 4, v.LiveFrom)
	all, _, err := s.node.AppendHistory(nil, []byte(v.HistoryID()), 1, v.First-1, 1<<20)
	require.NoError(t, err)
	require.Regexp(t, "text 1.*text 2.*text 3.*text 4", string(v.AppendMessages(all, v.First, v.Last)))
}

func TestOneMalformedContextDoesNotBlockTheOthers(t *testing.T) {
	suite.Sequential(t)
	s, repo := compactedChat(t), newRepository(t)
	s.add(sameShard("chat"), "in the same pack")
	m := rewriteChat(t, s, repo, func(msgs []ring.Stored) { msgs[2].Version = 1 })
	require.True(t, IsCorrupt(repo.Restore(ctx, m, t.TempDir(), nil, nil)), "the error names --skip-corrupt")

	var lost []string
	dir := t.TempDir()
	require.NoError(t, repo.Restore(ctx, m, dir, nil, func(l Loss) { lost = append(lost, l.Contexts...) }))
	require.Equal(t, []string{"chat"}, lost)
	require.Equal(t, "in the same pack", startStore(t, dir, shard.Options{}).texts(sameShard("chat")))
}
