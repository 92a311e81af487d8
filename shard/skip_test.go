package shard

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
	"github.com/stretchr/testify/require"
)

// poisonedDir returns the options of a stopped node whose context "chat" has two poisoned messages
// after a snapshot, and what each context must hold without them.
func poisonedDir(t *testing.T) (Options, map[string][]string) {
	o := testOptions(wal.OS())
	o.Dir = t.TempDir()
	n := openNode(t, o)
	want := map[string][]string{}
	write := func(id, text string) {
		mustWrite(t, n, id, text)
		if text != poison {
			want[id] = append(want[id], text)
		}
	}
	write("chat", strings.Repeat("long ", 2000))
	require.Eventually(t, func() bool { return n.stats.snapshots.Load() > 0 }, time.Minute, tickInterval)
	for i := range 2 {
		write("chat", poison)
		write("chat", fmt.Sprint("after ", i))
		write("other", fmt.Sprint("other ", i))
	}
	require.NoError(t, n.Close())
	return o, want
}

func requireTexts(t *testing.T, o Options, want map[string][]string) {
	t.Helper()
	n := openNode(t, o)
	for id := range want {
		require.Equal(t, want[id], texts(t, n, id))
	}
	require.NoError(t, n.Close())
}

func TestSkipKeepsAllOtherEntries(t *testing.T) {
	suite.Sequential(t)
	inFakeTime(t, testSkipKeepsAllOtherEntries)
}

func testSkipKeepsAllOtherEntries(t *testing.T) {
	hang, _ := hangAtPoison(t)
	for kind, bug := range map[FaultKind]func([]byte){FaultPanic: panicAtPoison, FaultStuck: hang} {
		o, want := poisonedDir(t)
		o.InApply, o.giveUp = bug, applyStall
		c, err := Verify(o)
		require.NoError(t, err)
		require.Len(t, c.Faults, 2)
		require.Equal(t, kind, c.Faults[1].Kind)
		require.Equal(t, "chat", c.Faults[1].Context)

		kept, err := Skip(o, c.Faults)
		require.NoError(t, err)
		require.DirExists(t, datadir.WALDir(kept))
		c, err = Verify(o)
		require.NoError(t, err)
		require.Empty(t, c.Faults)
		requireTexts(t, o, want)
	}
}

func TestSalvageSkipsFaults(t *testing.T) {
	suite.Sequential(t)
	inFakeTime(t, testSalvageSkipsFaults)
}

func testSalvageSkipsFaults(t *testing.T) {
	hang, _ := hangAtPoison(t)
	for _, bug := range []func([]byte){panicAtPoison, hang} {
		o, want := poisonedDir(t)
		o.InApply, o.giveUp = bug, applyStall
		segments, err := filepath.Glob(filepath.Join(datadir.WALDir(o.Dir), "*.wal"))
		require.NoError(t, err)
		file, err := os.ReadFile(segments[0])
		require.NoError(t, err)
		file[bytes.Index(file, []byte("other 0"))] ^= 1
		require.NoError(t, os.WriteFile(segments[0], file, 0o600))

		loss, err := Salvage(o, nil, true)
		require.NoError(t, err)
		require.Len(t, loss.Skipped, 2)
		require.Equal(t, []string{"other"}, loss.Affected())
		requireTexts(t, o, want)
	}
}

// The last replica of a shard has the entry, but never hears that it is committed.
func TestSkipOnAFollower(t *testing.T) {
	o := testOptions(wal.OS())
	o.Dir, o.Manual, o.Transport, o.InApply = t.TempDir(), true, nowhere{}, panicAtPoison
	o.Genesis = func(uint32) raft.Conf { return raft.Conf{Voters: []uint64{1, 2, 3}} }
	group := state.Of([]byte("chat"))
	var entries []raft.Entry
	for i, cmd := range [][]byte{
		state.EncodePut(nil, &state.Put{ID: []byte("chat")}), encodeText(nil, "chat", "before"),
		encodeText(nil, "chat", poison), encodeText(nil, "chat", "after"),
	} {
		entries = append(entries, raft.Entry{Index: uint64(i + 1), Term: 5, Kind: raft.KindNormal, Data: cmd})
	}
	// life delivers a message, and returns the node when it has done all that follows.
	life := func(m raft.Message) *Node {
		n, err := Open(o)
		require.NoError(t, err)
		m.Group, m.From, m.To = group, 2, 1
		n.Deliver(2, []raft.Message{m})
		n.finish()
		return n
	}
	require.NoError(t, life(raft.Message{Type: raft.MsgAppend, Term: 5, Entries: entries, Commit: 2}).Close())
	require.NoError(t, life(raft.Message{Type: raft.MsgVote, Term: 6, Index: 4, LogTerm: 5}).Close())
	status := func() raft.Status {
		n, err := openOffline(o)
		require.NoError(t, err)
		defer func() { require.NoError(t, n.Close()) }()
		return n.groups[group].raft.Status()
	}
	before := status()
	require.Equal(t, []uint64{6, 2, 2, 4}, []uint64{before.Term, before.Vote, before.Commit, before.Last})

	c, err := Verify(o)
	require.NoError(t, err)
	require.Len(t, c.Faults, 1)
	require.EqualValues(t, 3, c.Faults[0].Entry)
	_, err = Skip(o, c.Faults)
	require.NoError(t, err)
	require.Equal(t, before, status(), "Raft relies on all of it")

	n := life(raft.Message{Type: raft.MsgAppend, Term: 6, Index: 4, LogTerm: 5, Commit: 4})
	for range lateTicks {
		n.TickAll()
		n.finish()
	}
	chat, code := n.Replica([]byte("chat"))
	require.Equal(t, state.CodeOK, code)
	var v state.View
	chat.View(&v)
	require.Equal(t, []string{"before", "after"}, historyTexts(t, n, "chat", &v))
	require.NoError(t, n.Close())
}
