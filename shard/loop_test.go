package shard

import (
	"errors"
	"path/filepath"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// TestNoElectionsWithoutADisk: on a disk that is full at the start nothing can be written, not even
// a vote. However long that lasts, it must not pile up votes.
func TestNoElectionsWithoutADisk(t *testing.T) {
	mem := walfs.NewMem()
	n := openNode(t, testOptions(mem))
	require.NoError(t, n.Close())
	names, err := mem.List(datadir.WALDir("/data"))
	require.NoError(t, err)
	for _, name := range names {
		if strings.HasSuffix(name, ".spare") {
			require.NoError(t, mem.Remove(filepath.Join(datadir.WALDir("/data"), name)))
		}
	}
	o := testOptions(walfs.NewFaulty(mem, func(c walfs.Call) walfs.Fault {
		if c.Op == walfs.OpCreate {
			return walfs.Fault{Err: syscall.ENOSPC}
		}
		return walfs.Fault{}
	}))
	o.Loops = 1
	n, err = Open(o)
	require.NoError(t, err)
	terms := make(chan [2]uint64)
	l := n.loops[0]
	l.box.do(func() {
		g := n.groups[0]
		before := g.raft.Term()
		for range 50 * electionTicks {
			l.tick()
			l.drive()
			l.submit()
		}
		terms <- [2]uint64{before, g.raft.Term()}
	})
	got := <-terms
	require.LessOrEqual(t, got[1]-got[0], uint64(1), "elections while no vote can be written")
	n.inflight.Store(0)
	require.NoError(t, n.Close(), "what waits for room was never acknowledged")
}

// TestBugInAnInlinePassIsFatal: the HTTP server answers a panic of a handler with a 500 and goes
// on. A request that runs the loop's pass by itself must not take a half-done pass, and the token,
// with it.
func TestBugInAnInlinePassIsFatal(t *testing.T) {
	o := testOptions(walfs.NewMem())
	var bug atomic.Bool
	o.NowMs = func() int64 {
		if bug.Load() {
			panic("a bug")
		}
		return 1
	}
	fatal := make(chan error, 1)
	o.Fatal = func(err error) { fatal <- err }
	n := openNode(t, o)
	// The loop gets no goroutine: that one could run before the test and hide the bug.
	l := newLoop(n)
	bug.Store(true)
	r := AcquireRequest()
	r.Cmd = state.EncodePut(r.Cmd, &state.Put{ID: []byte("x")})
	r.group = n.groups[state.Of([]byte("x"))]
	_, first := l.box.request(r)
	require.True(t, first)
	func() {
		defer func() { require.NotNil(t, recover()) }() // as httpd does
		l.wake(true)
	}()
	require.ErrorContains(t, <-fatal, "a bug")
	require.False(t, l.token.TryLock(), "nobody goes on with a pass done by half")
	bug.Store(false)
	require.NoError(t, n.Close())
}

// TestLargestCommand: what the node takes, its log can hold, whatever the sizes are set to; what
// can never be taken is too large, and not an overload that the client would retry for ever.
func TestLargestCommand(t *testing.T) {
	suite.Sequential(t)
	if testing.Short() {
		t.Skip("it needs the largest command")
	}
	o := testOptions(walfs.NewMem())
	o.MaxCommandBytes = 3 << 20
	n := openNode(t, o)
	require.Equal(t, state.CodeOK, put(n, "x"))
	for _, size := range []int{2 << 20, 2<<20 - 1, 2<<20 - 30, 2<<20 - 60, 2<<20 - 300, 3 << 20, 4 << 20} {
		for range 3 { // one of them meets a segment that it does not fit
			r := AcquireRequest()
			r.Cmd = encodeText(r.Cmd, "x", "")
			r.Cmd = encodeText(r.Cmd[:0], "x", strings.Repeat("a", size-len(r.Cmd)))
			n.Do(state.Of([]byte("x")), r)
			code := r.Result.Code
			if size <= 2<<20-300 {
				require.Equal(t, state.CodeOK, code, "%d bytes", size)
			} else {
				require.Contains(t, []state.Code{state.CodeOK, state.CodeTooLarge}, code, "%d bytes", size)
			}
			ReleaseRequest(r)
		}
	}
	require.Zero(t, n.inflight.Load())
	require.NoError(t, n.Close())
}

// TestProposalsOfALostTerm: an entry of a later term, wherever it stands, says that everything
// proposed in an earlier one and not seen yet is lost. Without that, a proposal made after being
// elected again would queue behind them, be answered "nothing was written" although it was, and
// hold its bytes of the budget.
func TestProposalsOfALostTerm(t *testing.T) {
	var p pending
	var lost []uint64
	note := func(x proposal) { lost = append(lost, x.index) }
	for i := range uint64(5) {
		p.push(proposal{index: 100 + i, term: 1})
	}
	_, ok := p.take(100, 1, note)
	require.True(t, ok)
	_, ok = p.take(101, 2, note) // another leader's no-op
	require.False(t, ok)
	require.Equal(t, []uint64{101, 102, 103, 104}, lost)
	require.Zero(t, p.size)
	p.push(proposal{index: 103, term: 3})
	_, ok = p.take(102, 3, note) // our own
	require.False(t, ok)
	_, ok = p.take(103, 3, note)
	require.True(t, ok)
	require.Len(t, lost, 4)
}

// TestStoppedGroupTakesNothing: a group that stopped while it led (raft.ErrDiverged) applies
// nothing any more. A request that finds its way to it must not wait out its time, nor keep its
// bytes of the node's budget.
func TestStoppedGroupTakesNothing(t *testing.T) {
	n := openNode(t, testOptions(walfs.NewMem()))
	require.Equal(t, state.CodeOK, put(n, "x"))
	g := n.groups[state.Of([]byte("x"))]
	require.NoError(t, g.loop.call(func() { g.loop.diverged(g, 2, errors.New("as a test")) }))
	_, code := appendText(n, "x", "lost")
	require.Equal(t, state.CodeUnavailable, code)
	require.Zero(t, n.inflight.Load())
	require.NoError(t, n.Close())
}
