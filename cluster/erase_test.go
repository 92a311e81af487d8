package cluster

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/diskfind"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"

	"github.com/stretchr/testify/require"
)

// has says whether a file of the node has text in it, also behind compression.
func (n *rigNode) has(text string) (found bool) {
	require.NoError(n.r.t, filepath.WalkDir(n.path, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() || found {
			return nil // removed since
		}
		file, err := os.ReadFile(path)
		if err != nil {
			return nil
		}
		found, err = diskfind.Contains(path, file, []byte(text))
		return err
	}))
	return found
}

const forgotten = "to be forgotten"

// A node is down while a context, or one message, is purged. Until it is back the receipt names it;
// then it erases its files, too, and the receipt says when all was done.
func TestPurgeReachesANodeThatWasAway(t *testing.T) {
	t.Run("context", func(t *testing.T) {
		purgeWhileAway(t, func(id []byte) []byte {
			return state.EncodePut(nil, &state.Put{ID: id, HasMetadata: true, Metadata: []byte(`{"note":"` + forgotten + `"}`)})
		}, func(id []byte) []byte { return state.EncodePurge(nil, id) })
	})
	t.Run("message", func(t *testing.T) {
		purgeWhileAway(t, func(id []byte) []byte {
			cmd := state.BeginAppend(nil, state.AppendHeader{ID: id, Create: true, Count: 1})
			return state.AppendMessage(cmd, &state.Message{Fields: []byte(`"role":"user","content":"` + forgotten + `"`), Tokens: 3})
		}, func(id []byte) []byte {
			return state.EncodePurgeMessages(nil, id, 0, [16]byte{}, []ring.Range{{From: 1, To: 1}})
		})
	})
}

func purgeWhileAway(t *testing.T, write, purge func(id []byte) []byte) {
	inFakeTime(t, func(t *testing.T, r *rig) { testPurgeWhileAway(t, r, write, purge) })
}

func testPurgeWhileAway(t *testing.T, r *rig, write, purge func(id []byte) []byte) {
	r.found(nil, "a", "b", "c")
	r.follows(state.NewestRules, "a", "b", "c")
	id, text := []byte("gone"), forgotten
	do := func(cmd []byte, names ...string) state.Code {
		return r.answer("a command", func() (code state.Code) {
			for _, name := range names {
				q := shard.AcquireRequest()
				q.Cmd = append(q.Cmd, cmd...)
				r.nodes[name].Do(state.Of(id), q)
				code = q.Result.Code
				shard.ReleaseRequest(q)
				if code != state.CodeNotLeader {
					return code
				}
			}
			return state.CodeUnavailable
		})
	}
	require.Equal(t, state.CodeOK, do(write(id), "a", "b", "c"))
	for _, name := range []string{"a", "b", "c"} {
		r.wait("the text is on "+name, func() bool { return r.nodes[name].has(text) })
	}

	away := r.nodes["c"].Map().ByName("c").ID
	r.nodes["c"].stop()
	require.Equal(t, state.CodeOK, do(purge(id), "a", "b"))
	receipt := func(names ...string) (e shard.Erasure) {
		r.wait("a receipt", func() bool {
			for _, name := range names {
				var code state.Code
				if e, code = r.nodes[name].Erasure(id); code == state.CodeOK {
					return true
				}
			}
			return false
		})
		return e
	}
	r.wait("the others are clean", func() bool {
		e := receipt("a", "b")
		return len(e.Left) == 1 && e.Left[0] == away
	})
	require.False(t, r.nodes["a"].has(text))
	require.False(t, r.nodes["b"].has(text))
	require.True(t, r.nodes["c"].has(text))
	require.Zero(t, receipt("a", "b").DoneMs)

	r.nodes["c"].start(r.seeds)
	r.wait("the receipt says done", func() bool { return receipt("a", "b", "c").DoneMs != 0 })
	require.False(t, r.nodes["c"].has(text))
	require.WithinDuration(t, time.Now(), time.UnixMilli(receipt("a", "b", "c").DoneMs), patience)
}

// A context with a time to live goes by itself, from the answers and from the files.
func TestTimeToLivePurges(t *testing.T) { inFakeTime(t, testTimeToLivePurges) }

func testTimeToLivePurges(t *testing.T, r *rig) {
	a := r.listen("a").start(nil)
	r.waitReady("a")
	r.follows(state.NewestRules, "a")
	put := func(id string, ttl uint64) {
		q := shard.AcquireRequest()
		defer shard.ReleaseRequest(q)
		q.Cmd = state.EncodePut(q.Cmd, &state.Put{
			ID: []byte(id), HasTTL: true, TTLSeconds: ttl, HasMetadata: true, Metadata: []byte(`{"note":"note of ` + id + `"}`),
		})
		a.Do(state.Of([]byte(id)), q)
		require.Equal(t, state.CodeOK, q.Result.Code)
	}
	put("short", 1)
	put("long", 1000)
	require.True(t, a.has("note of short"))
	r.wait("the receipt says done", func() bool {
		e, code := a.Erasure([]byte("short"))
		return code == state.CodeOK && e.DoneMs != 0
	})
	require.Equal(t, state.CodeNotFound, a.get("short"))
	require.Equal(t, state.CodeOK, a.get("long"))
	require.False(t, a.has("note of short"))
	require.True(t, a.has("note of long"))
}

// A list without a filter does not wait for the background expiry either.
func TestListHasNoExpiredContext(t *testing.T) { inFakeTime(t, testListHasNoExpiredContext) }

func testListHasNoExpiredContext(t *testing.T, r *rig) {
	var ahead atomic.Int64
	a := r.listen("a").start(nil, func(o *Options) {
		o.Shard.NowMs = func() int64 { return time.Now().UnixMilli() + ahead.Load() }
	})
	r.waitReady("a")
	r.follows(state.NewestRules, "a")
	id := []byte("short")
	for range 3 { // the background expiry may win one round
		put, _ := a.CallShard(&ShardCall{
			Op: OpSubmit, Shard: state.Of(id), Cmd: state.EncodePut(nil, &state.Put{ID: id, HasTTL: true, TTLSeconds: 1}),
		})
		require.Equal(t, state.CodeOK, put.Code)
		ahead.Add(1000)
		listed, _, code := a.List(state.Of(id), 0, 10, nil)
		require.Equal(t, state.CodeOK, code)
		require.Empty(t, listed)
	}
}

// A follower serves reads and streams from its replica, but not of a context whose TTL has passed.
func TestFollowersHideExpiredContexts(t *testing.T) { inFakeTime(t, testFollowersHideExpiredContexts) }

func testFollowersHideExpiredContexts(t *testing.T, r *rig) {
	// The clock moves only in steps, whose sum is less than the jump that a node doubts.
	var now atomic.Int64
	now.Store(time.Now().UnixMilli())
	r.found(func(o *Options) { o.Shard.NowMs = now.Load }, "a", "b", "c")
	r.follows(state.NewestRules, "a", "b", "c")
	for i, name := range []string{"a", "b", "c", "a", "b", "c"} {
		n, id := r.nodes[name], fmt.Sprint("short", i/3)
		r.answer("a put", func() state.Code {
			put, _ := n.CallShard(&ShardCall{
				Op: OpSubmit, Shard: state.Of([]byte(id)), Cmd: state.EncodePut(nil, &state.Put{ID: []byte(id), HasTTL: true, TTLSeconds: 1}),
			})
			return put.Code
		})
		r.wait("the replica has it", func() bool { _, code := n.Replica([]byte(id)); return code == state.CodeOK })
		time.Sleep(time.Second) // the nodes compare their clocks between two steps
		now.Add(1000)
		if i < 3 {
			require.NotEqual(t, state.CodeOK, n.Follow([]byte(id), new(state.View)))
			require.Equal(t, state.CodeNotFound, r.answer("a read", func() state.Code { return n.get(id) }))
		} else {
			_, code := n.Stream([]byte(id))
			require.NotEqual(t, state.CodeOK, code)
		}
		r.wait("the replica has purged it", func() bool { _, code := n.Replica([]byte(id)); return code == state.CodeNotFound })
	}
}
