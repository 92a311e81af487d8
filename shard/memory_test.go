package shard

import (
	"fmt"
	"runtime/debug"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// newMemoryRig returns a rig without contexts, in which only a lack of memory evicts any.
func newMemoryRig(t *testing.T, change func(*Options)) *coldRig {
	r := newColdRig(t, state.NewestRules, 0)
	withFaults := r.change
	r.change = func(o *Options) {
		withFaults(o)
		o.ParkAfter = time.Hour
		change(o)
	}
	r.restart()
	return r
}

// newID returns another id in the rig's shard.
func (r *coldRig) newID() string {
	for i := 0; ; i++ {
		id := fmt.Sprint("chat-", len(r.ids), "-", i)
		if state.Of([]byte(id)) == r.g.id {
			r.ids = append(r.ids, id)
			return id
		}
	}
}

// run lets time pass, and does all background work meanwhile.
func (r *coldRig) run(ms int64) {
	for range ms / 50 {
		r.pass(50)
		for r.n.StepSnapshots() {
			r.work()
		}
	}
}

// submit returns where the outcome of cmd will be. That is nil while the request waits.
func (r *coldRig) submit(cmd []byte) (outcome **state.Code) {
	outcome = new(*state.Code)
	r.n.Submit(r.g.id, &Request{Cmd: cmd, Done: func(q *Request) { *outcome = &q.Result.Code }})
	r.work()
	return outcome
}

// encodeCounted encodes an append of one message with the given tokens.
func encodeCounted(h state.AppendHeader, text string, tokens uint32) []byte {
	h.Count = 1
	fields := fmt.Appendf(nil, `"role":"user","parts":[{"type":"text","text":"%s"}]`, text)
	return state.AppendMessage(state.BeginAppend(nil, h), &state.Message{Fields: fields, Tokens: tokens, Flags: state.FlagNoMetadata})
}

func encodeBudget(id string, tokens uint64) []byte {
	return state.EncodePut(nil, &state.Put{
		ID: []byte(id), HasBudget: true, TokenBudget: tokens, HasPolicy: true,
		Policy: state.Policy{Strategy: state.Budget, Limit: state.DefaultKeepPPB},
	})
}

func TestTailsAreBoundedInBytes(t *testing.T) {
	suite.Sequential(t)
	if testing.Short() {
		t.Skip("it needs large tails")
	}
	const images, imageBytes, inWindow = 64, 512 << 10, 4
	r := newMemoryRig(t, func(o *Options) { o.TailKeep = 1000 })
	id := r.newID()
	r.do(encodeBudget(id, inWindow*1000))
	for range images {
		r.do(encodeCounted(state.AppendHeader{ID: []byte(id)}, strings.Repeat("A", imageBytes), 1000))
		r.run(50)
		require.Less(t, r.g.machine.Bytes(), int64(ring.ReachBytes+4*inWindow*imageBytes))
	}
	require.Len(t, texts(t, r.n, id), images)
}

func TestLeastRecentlyUsedContextsLeaveMemory(t *testing.T) {
	suite.Sequential(t)
	const limit, contexts = 1 << 20, 150
	r := newMemoryRig(t, func(o *Options) { o.Memory.MessageLimit = limit })
	for range contexts {
		id := r.newID()
		r.do(state.EncodePut(nil, &state.Put{ID: []byte(id)}))
		r.do(encodeText(nil, id, textOf(id)))
		texts(t, r.n, r.ids[0]) // the oldest stays in use
		r.run(200)
	}
	asleep := func(i int) bool { return r.g.machine.NeedsLoad(state.EncodeDelete(nil, []byte(r.ids[i]))) }
	require.False(t, asleep(0))
	require.True(t, asleep(1))
	for i := 2; i < contexts; i++ {
		require.True(t, asleep(i-1) || !asleep(i), "context %d has left before an older one", i)
	}
	require.InDelta(t, 70, r.n.MemoryPercent(), 10, "only as many leave as have to")
	r.requireAll(r.n)
}

func TestWritesWaitForMemory(t *testing.T) {
	suite.Sequential(t)
	r := newMemoryRig(t, func(o *Options) { o.Memory.MessageLimit = 256 << 10 })
	greedy, other := r.newID(), r.newID()
	r.do(state.EncodePut(nil, &state.Put{ID: []byte(greedy)}))
	r.do(state.EncodePut(nil, &state.Put{ID: []byte(other)}))
	overfill := func() (outcome **state.Code) {
		r.do(encodeText(nil, greedy, strings.Repeat("A", 300<<10)))
		r.pass(50)
		outcome = r.submit(encodeText(nil, other, "hello"))
		require.Nil(t, *outcome)
		return outcome
	}
	outcome := overfill()
	r.run(1000)
	require.Equal(t, new(state.CodeOK), *outcome)

	// Without a disk that takes the snapshot, no memory comes free.
	r.fault = func(c walfs.Call) (f walfs.Fault) {
		if c.Op == walfs.OpWrite && !strings.HasPrefix(c.Path, datadir.WALDir("/data")) {
			f.Err = syscall.ENOSPC
		}
		return f
	}
	outcome = overfill()
	r.run(4500)
	require.Equal(t, new(state.CodeStorageFull), *outcome)
	r.fault = nil
	r.run(2000)
	r.do(encodeText(nil, other, "again"))
	require.Equal(t, []string{"hello", "again"}, texts(t, r.n, other))
}

func TestWatchedContextsShrinkToTheirWindowsAtTheLimit(t *testing.T) {
	suite.Sequential(t)
	const images, imageBytes = 24, 512 << 10
	r := newMemoryRig(t, func(o *Options) { o.TailKeep, o.Memory.MessageLimit = 1000, 8<<20 })
	id := r.newID()
	r.do(encodeBudget(id, 2000))
	watched, _ := r.n.Context([]byte(id))
	watched.Subscribe(make(chan struct{}, 1))
	for range images {
		outcome := r.submit(encodeCounted(state.AppendHeader{ID: []byte(id)}, strings.Repeat("A", imageBytes), 1000))
		r.run(500)
		require.Equal(t, new(state.CodeOK), *outcome)
	}
	require.True(t, !watched.Replaced() || watched.Successor() != nil, "its stream goes on")
	require.Len(t, texts(t, r.n, id), images)
}

func TestPlannedWriteOutlastsAnEviction(t *testing.T) {
	suite.Sequential(t)
	r := newMemoryRig(t, func(o *Options) { o.Memory.MessageLimit = 256 << 10 })
	id := r.newID()
	r.do(state.EncodePut(nil, &state.Put{ID: []byte(id)}))
	planned, _ := r.n.Context([]byte(id))
	r.do(encodeText(nil, id, strings.Repeat("A", 300<<10)))
	r.pass(50)
	request := &Request{Cmd: encodeText(nil, id, "hello"), For: planned, Done: func(*Request) {}}
	r.n.Submit(r.g.id, request)
	r.run(1000)
	require.True(t, planned.Replaced(), "it was evicted while the write waited for memory")
	require.Equal(t, state.CodeOK, request.Result.Code)
	require.Len(t, texts(t, r.n, id), 2)
}

func TestSmallMessagesOfWatchedContextsLeaveMemory(t *testing.T) {
	suite.Sequential(t)
	r := newMemoryRig(t, func(o *Options) { o.Memory.MessageLimit = 256 << 10 })
	for range 6 {
		id := r.newID()
		r.do(state.EncodePut(nil, &state.Put{ID: []byte(id), HasPolicy: true, Policy: state.Policy{Strategy: state.Manual}}))
		watched, _ := r.n.Context([]byte(id))
		watched.Subscribe(make(chan struct{}, 1))
		for range 100 {
			r.do(encodeText(nil, id, strings.Repeat("a", 800)))
		}
		r.run(1000)
		require.False(t, r.n.memoryFull())
	}
}

// The context alone fills the memory, so each write waits until it has left.
func TestWriteThatWaitedForMemoryLoadsOutsideTheLoop(t *testing.T) {
	inFakeTime(t, func(t *testing.T) {
		o := testOptions(walfs.NewMem())
		o.Memory.MessageLimit, o.ParkAfter = 256<<10, time.Hour
		o.FS = walfs.NewFaulty(o.FS, func(call walfs.Call) walfs.Fault {
			if call.Op == walfs.OpRead && strings.Contains(string(debug.Stack()), "(*loop).apply") {
				t.Errorf("the loop reads %s", call.Path)
			}
			return walfs.Fault{}
		})
		n := openNode(t, o)
		defer func() { require.NoError(t, n.Close()) }()
		require.Equal(t, state.CodeOK, put(n, "chat"))
		_, code := appendText(n, "chat", strings.Repeat("A", 300<<10))
		require.Equal(t, state.CodeOK, code)
		for !n.memoryFull() {
			time.Sleep(time.Millisecond)
		}
		before, _ := n.Context([]byte("chat"))
		_, code = appendText(n, "chat", "hello")
		require.Equal(t, state.CodeOK, code)
		require.True(t, before.Replaced())
		require.Len(t, texts(t, n, "chat"), 2)
	})
}
