package shard

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/diskfind"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// filesWith returns the files of a node that have text in them, also behind compression.
func filesWith(t *testing.T, disk walfs.FS, text string) (found []string) {
	for _, dir := range []string{"wal", "snap", "idle", "history"} {
		names, err := disk.List(filepath.Join("/data", dir))
		require.NoError(t, err)
		for _, name := range names {
			f, err := disk.Open(filepath.Join("/data", dir, name))
			if err != nil {
				continue // removed since
			}
			size, err := f.Size()
			require.NoError(t, err)
			all := make([]byte, size)
			read, err := f.ReadAt(all, 0)
			if !errors.Is(err, io.EOF) { // a segment that was cut to its size since
				require.NoError(t, err)
			}
			has, err := diskfind.Contains(name, all[:read], []byte(text))
			require.NoError(t, err)
			if has {
				found = append(found, dir+"/"+name)
			}
		}
	}
	return found
}

func doCmd(n *Node, id string, cmd []byte) state.Code {
	r := AcquireRequest()
	defer ReleaseRequest(r)
	r.Cmd = append(r.Cmd, cmd...)
	n.Do(state.Of([]byte(id)), r)
	return r.Result.Code
}

// inDir says whether one of the files is in a directory.
func inDir(files []string, dir string) bool {
	for _, f := range files {
		if strings.HasPrefix(f, dir+"/") {
			return true
		}
	}
	return false
}

// conversation is how many messages converse writes: more than stay in memory.
const conversation = 150

// converse makes a context whose window keeps a few messages, and appends to it.
func converse(t *testing.T, n *Node, id, text string) {
	t.Helper()
	cmd := state.EncodePut(nil, &state.Put{ID: []byte(id), HasPolicy: true, Policy: state.Policy{Strategy: state.LastN, Limit: 5}})
	require.Equal(t, state.CodeOK, doCmd(n, id, cmd))
	for i := range conversation {
		_, code := appendText(n, id, fmt.Sprint(text, " ", i, strings.Repeat(" word", 60)))
		require.Equal(t, state.CodeOK, code)
	}
}

// requireConversation checks that all messages of a context are there, in memory or in history
// files.
func requireConversation(t *testing.T, n *Node, id, text string) {
	t.Helper()
	var v state.View
	require.Equal(t, state.CodeOK, n.Read([]byte(id), &v))
	require.EqualValues(t, conversation, v.Last)
	var all []byte
	for from := uint64(1); from < v.First; {
		var err error
		at := from
		all, from, err = n.AppendHistory(all, []byte(v.HistoryID()), from, v.First-1, 1<<20)
		require.NoError(t, err)
		require.Greater(t, from, at)
	}
	all = v.AppendMessages(all, v.First, v.Last)
	require.Equal(t, conversation, strings.Count(string(all), text))
}

// awaitErased waits until the node's files are clean of all purges in the shard of id.
func awaitErased(t *testing.T, n *Node, id string) {
	t.Helper()
	require.Eventually(t, func() bool {
		newest, clean := n.Purges(state.Of([]byte(id)))
		return newest > 0 && clean >= newest
	}, 60*time.Second, 5*time.Millisecond)
}

// A purged context is in all kinds of files, and then in none. One that comes under the same id and
// the others keep all of theirs.
func TestPurgeLeavesNoFileWithTheText(t *testing.T) {
	mem := walfs.NewMem()
	o := testOptions(mem)
	o.TailKeep, o.SpillBytes, o.ParkAfter = 10, 1<<10, 4*tickInterval
	n := openNode(t, o)
	converse(t, n, "gone", "gone text")
	converse(t, n, "stays", "stays text")
	require.Eventually(t, func() bool { // in "snap" if the last snapshot found it active
		files := filesWith(t, mem, "gone text")
		if !inDir(files, "history") {
			// On a busy machine it can be parked before its spill, and only a context in memory spills.
			n.Read([]byte("gone"), new(state.View))
		}
		return inDir(files, "wal") && inDir(files, "history") && (inDir(files, "idle") || inDir(files, "snap"))
	}, 40*time.Second, 5*time.Millisecond)
	require.Equal(t, state.CodeOK, doCmd(n, "gone", state.EncodePurge(nil, []byte("gone"))))
	require.Equal(t, state.CodeNotFound, doCmd(n, "gone", state.EncodeDelete(nil, []byte("gone"))))

	converse(t, n, "gone", "new life")
	awaitErased(t, n, "gone")
	require.Empty(t, filesWith(t, mem, "gone text"))

	requireConversation(t, n, "gone", "new life")
	requireConversation(t, n, "stays", "stays text")
	require.NoError(t, n.Close())

	n = openNode(t, o)
	requireConversation(t, n, "gone", "new life")
	requireConversation(t, n, "stays", "stays text")
	require.Empty(t, filesWith(t, mem, "gone text"))
	require.NoError(t, n.Close())
}

// A context that was written to the cold tier and is purged while it is there only.
func TestPurgeOfAParkedContext(t *testing.T) {
	mem := walfs.NewMem()
	o := testOptions(mem)
	o.SnapshotBytes, o.ParkAfter = 1<<30, 4*tickInterval
	n := openNode(t, o)
	require.Equal(t, state.CodeOK, put(n, "gone"))
	_, code := appendText(n, "gone", "gone text")
	require.Equal(t, state.CodeOK, code)
	require.Eventually(t, func() bool { return inDir(filesWith(t, mem, "gone text"), "idle") }, 40*time.Second, 5*time.Millisecond)
	require.Equal(t, state.CodeOK, doCmd(n, "gone", state.EncodePurge(nil, []byte("gone"))))
	awaitErased(t, n, "gone")
	require.Empty(t, filesWith(t, mem, "gone text"))
	require.NoError(t, n.Close())
}

// A message is in all kinds of files, and one in memory: both are purged. The others of the context
// stay, also in the next life.
func TestPurgeOfMessagesLeavesNoFileWithTheText(t *testing.T) {
	mem := walfs.NewMem()
	o := testOptions(mem)
	o.TailKeep, o.SpillBytes, o.ParkAfter = 10, 1<<10, 4*tickInterval
	n := openNode(t, o)
	converse(t, n, "chat", "my text")
	for _, dir := range []string{"wal", "history"} {
		require.Eventually(t, func() bool { return inDir(filesWith(t, mem, "my text 6 "), dir) }, 40*time.Second, 5*time.Millisecond, dir)
	}
	seqs := []ring.Range{{From: 7, To: 7}, {From: conversation, To: conversation}}
	require.Equal(t, state.CodeOK, doCmd(n, "chat", state.EncodePurgeMessages(nil, []byte("chat"), 0, [16]byte{}, seqs)))
	for range 2 {
		var v state.View
		require.Equal(t, state.CodeOK, n.Read([]byte("chat"), &v))
		texts := historyTexts(t, n, v.HistoryID(), &v)
		require.Len(t, texts, conversation)
		awaitErased(t, n, "chat")
		for _, text := range []string{"my text 6 ", fmt.Sprint("my text ", conversation-1, " ")} {
			require.Empty(t, filesWith(t, mem, text))
		}
		texts = historyTexts(t, n, v.HistoryID(), &v)
		for i, text := range texts {
			if i == 6 || i == conversation-1 {
				require.Empty(t, text)
			} else {
				require.Contains(t, text, fmt.Sprint("my text ", i, " "))
			}
		}
		require.NoError(t, n.Close())
		n = openNode(t, o)
	}
	require.NoError(t, n.Close())
}

// The power fails at file operations all through the erasing. The next life ends it, and has
// everything else whole.
func TestPowerFailsWhileFilesAreErased(t *testing.T) {
	t.Run("context", func(t *testing.T) {
		inFakeTime(t, func(t *testing.T) { powerFailsInAPurge(t, state.EncodePurge(nil, []byte("gone")), "gone text") })
	})
	t.Run("messages", func(t *testing.T) {
		seqs := []ring.Range{{From: 31, To: 31}, {From: conversation - 1, To: conversation - 1}}
		cmd := state.EncodePurgeMessages(nil, []byte("gone"), 0, [16]byte{}, seqs)
		inFakeTime(t, func(t *testing.T) {
			powerFailsInAPurge(t, cmd, "gone text 30 ", fmt.Sprint("gone text ", conversation-2, " "))
		})
	})
}

func powerFailsInAPurge(t *testing.T, purge []byte, gone ...string) {
	t.Helper()
	requireGone := func(disk walfs.FS) {
		t.Helper()
		for _, text := range gone {
			require.Empty(t, filesWith(t, disk, text))
		}
	}
	mem := walfs.NewMem()
	rng := rand.New(rand.NewPCG(21, 4))
	var mu sync.Mutex
	var left []*walfs.Mem
	erasing, calls := false, 0
	disk := walfs.NewFaulty(mem, func(c walfs.Call) walfs.Fault {
		mu.Lock()
		defer mu.Unlock()
		if erasing && c.Op.Changes() {
			// Often at first: the log takes most of them.
			if calls++; calls&(calls-1) == 0 || rng.IntN(4) == 0 {
				left = append(left, mem.Crash(rng, walfs.CrashOptions{Keep: 50, Tear: 50}))
			}
		}
		return walfs.Fault{}
	})
	o := testOptions(disk)
	o.TailKeep, o.SpillBytes = 10, 1<<10
	n := openNode(t, o)
	converse(t, n, "gone", "gone text")
	converse(t, n, "stays", "stays text")
	require.Equal(t, state.CodeOK, doCmd(n, "gone", purge))
	mu.Lock()
	erasing = true
	mu.Unlock()
	awaitErased(t, n, "gone")
	mu.Lock()
	erasing = false
	mu.Unlock()
	requireGone(mem.Crash(rng, walfs.CrashOptions{Keep: 50})) // also if the power fails then
	require.NoError(t, n.Close())
	require.Greater(t, len(left), 4)
	rng.Shuffle(len(left), func(i, j int) { left[i], left[j] = left[j], left[i] })
	for _, after := range left[:min(len(left), 8)] {
		o.FS = after
		n := openNode(t, o)
		requireConversation(t, n, "stays", "stays text")
		awaitErased(t, n, "gone")
		requireGone(after)
		requireConversation(t, n, "stays", "stays text")
		require.NoError(t, n.Close())
	}
}
