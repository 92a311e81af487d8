package shard

import (
	"fmt"
	"math"
	"runtime"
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

// pasteBytes is about the size of a message that has a page of its own.
const pasteBytes = 72_000

// newPastedChat returns an evicted conversation of ten large messages, which fill its budget. A cut
// keeps the first.
func newPastedChat(t *testing.T, rules uint32) *longChat {
	suite.Sequential(t)
	c := &longChat{coldRig: newColdRig(t, rules, 0)}
	c.id = c.newID()
	policy := state.Policy{Strategy: state.Budget, Limit: state.DefaultKeepPPB}
	policy.First = 1
	c.do(state.EncodePut(nil, &state.Put{ID: []byte(c.id), HasBudget: true, TokenBudget: 10_000, HasPolicy: true, Policy: policy}))
	for seq := 1; seq <= 10; seq++ {
		text := fmt.Sprintf("paste %d.", seq)
		for part := range pasteBytes / 3000 {
			text += longText(c.id, seq*100+part)
		}
		c.want = append(c.want, text)
		c.do(encodeCounted(state.AppendHeader{ID: []byte(c.id)}, text, 1000))
	}
	c.settle()
	return c
}

func (c *longChat) view() *state.View {
	v := &state.View{}
	require.Equal(c.t, state.CodeOK, c.n.Read([]byte(c.id), v))
	return v
}

// serve loads messages as a window does.
func (c *longChat) serve(from, to uint64) error {
	var pins state.Pins
	pins.Add(c.view(), from, to)
	return pins.Load()
}

func readsPaste(call walfs.Call) bool {
	return call.Op == walfs.OpRead && call.Len > pasteBytes/4 && strings.HasPrefix(call.Path, datadir.IdleDir("/data"))
}

// pastesRead returns how many large messages f reads from disk.
func (c *longChat) pastesRead(f func()) (n int) {
	runtime.GC() // a body that has left the cache can be found until then
	defer debug.SetGCPercent(debug.SetGCPercent(-1))
	c.fault = func(call walfs.Call) walfs.Fault {
		if readsPaste(call) {
			n++
		}
		return walfs.Fault{}
	}
	f()
	c.fault = nil
	return n
}

func (c *longChat) pastesInMemory() int { return int(c.g.machine.Bytes() / pasteBytes) }

func TestOnlyWindowsKeepBodies(t *testing.T) {
	c := newPastedChat(t, state.NewestRules)
	serve := func() { require.NoError(t, c.serve(8, 10)) }
	require.Equal(t, 1, c.pastesRead(func() { c.view() }), "the newest page")
	require.Equal(t, 2, c.pastesRead(serve))
	require.Equal(t, 0, c.pastesRead(serve))
	require.Equal(t, 7, c.pastesRead(func() { c.requireWhole(c.n) }))
	require.Equal(t, 3, c.pastesInMemory())

	watched := c.view().Context()
	watched.Subscribe(make(chan struct{}, 1))
	c.run(3 * c.n.opt.ParkAfter.Milliseconds())
	require.NotNil(t, watched.Successor())
	require.Zero(t, c.pastesInMemory())
}

// An older release may have to open the files until then.
func TestBodiesBeginWithVersion6(t *testing.T) {
	c := newPastedChat(t, state.RulesContract)
	c.do(state.EncodeRaiseRules(nil, state.NewestRules))
	c.restart()
	require.Equal(t, 10, c.pastesRead(func() { c.view() }))
	c.do(state.EncodeReportUsage(nil, []byte(c.id), 10, 10))
	c.settle()
	c.restart()
	require.Equal(t, 1, c.pastesRead(func() { c.view() }))
	c.requireWhole(c.n)
}

var commandsWithBodies = map[string]func(id []byte) []byte{
	"cut":   func(id []byte) []byte { return encodeCounted(state.AppendHeader{ID: id}, "more", 1000) },
	"purge": func(id []byte) []byte { return encodePurgeOf(id, 3) },
}

func TestApplyReadsNoBody(t *testing.T) {
	for name, encode := range commandsWithBodies {
		t.Run(name, func(t *testing.T) {
			c := newPastedChat(t, state.NewestRules)
			m, cmd := c.g.machine, encode([]byte(c.id))
			before := c.view().Version
			require.True(t, m.NeedsLoad(cmd))
			var res state.Result

			c.fault = failPasteReads
			require.ErrorIs(t, m.Preload(cmd), syscall.EIO)
			require.ErrorIs(t, m.Apply(c.g.applied+1, cmd, &res), syscall.EIO)

			require.Equal(t, 1, c.pastesRead(func() { require.NoError(t, m.Preload(cmd)) }))
			require.Equal(t, 0, c.pastesRead(func() { require.NoError(t, m.Apply(c.g.applied+1, cmd, &res)) }))
			require.Equal(t, state.CodeOK, res.Code)
			require.Equal(t, before+1, res.Version, "the failed attempt has left no trace")
			require.LessOrEqual(t, c.view().Last, uint64(11))
		})
	}
}

func TestNoEvictionBetweenPreloadAndApply(t *testing.T) {
	for name, encode := range commandsWithBodies {
		t.Run(name, func(t *testing.T) {
			c := newPastedChat(t, state.NewestRules)
			code := state.CodeTimeout
			c.n.Submit(c.g.id, &Request{Cmd: encode([]byte(c.id)), Done: func(r *Request) { code = r.Result.Code }})
			c.g.machine.SweepAll(math.MaxUint32) // in the mailbox
			c.n.StepLoops()
			require.Equal(t, 1, c.g.pending.size)
			c.g.machine.SweepAll(math.MaxUint32) // in the log
			require.Zero(t, c.pastesRead(c.work))
			require.Equal(t, state.CodeOK, code)
			c.settle() // the hold has ended
		})
	}
}

func TestRejectedWritesHoldNothing(t *testing.T) {
	c := newPastedChat(t, state.NewestRules)
	var codes []state.Code
	write := func(planned *state.Context) Submission {
		done := func(r *Request) { codes = append(codes, r.Result.Code) }
		return Submission{c.g.id, &Request{Cmd: encodeText(nil, c.id, "more"), For: planned, Done: done}}
	}
	c.n.SubmitAll([]Submission{write(new(state.Context))})
	c.work()
	c.n.SetCrowded(c.g.id, true)
	c.n.SubmitAll([]Submission{write(nil)})
	c.n.SubmitAll([]Submission{write(nil), write(nil)})
	require.Equal(t, []state.Code{state.CodeConflict, state.CodeStorageFull, state.CodeStorageFull, state.CodeStorageFull}, codes)
	c.settle()
}

func failPasteReads(call walfs.Call) (f walfs.Fault) {
	if readsPaste(call) {
		f.Err = syscall.EIO
	}
	return f
}

func encodePurgeOf(id []byte, seq uint64) []byte {
	return state.EncodePurgeMessages(nil, id, 0, [16]byte{}, []ring.Range{{From: seq, To: seq}})
}

func TestPurgedBodyLeavesCacheAndFiles(t *testing.T) {
	c := newPastedChat(t, state.NewestRules)
	old := c.view()
	require.NoError(t, c.serve(3, 4))
	require.NotEmpty(t, filesWith(t, c.disk, "paste 3."))
	c.do(encodePurgeOf([]byte(c.id), 3))
	old.HeadMsg(3) // a read that began before the purge
	require.Equal(t, 2, c.pastesInMemory())
	c.finish()
	require.Empty(t, filesWith(t, c.disk, "paste 3."))

	runtime.GC()
	_, err := old.ReadMessage(3)
	code, failed := LoadFailure(err)
	require.True(t, failed)
	require.Equal(t, state.CodeUnavailable, code, "nothing is corrupt")

	require.NoError(t, c.serve(1, 10))
	c.do(state.EncodePurge(nil, []byte(c.id)))
	require.Zero(t, c.pastesInMemory())
	c.finish()
	require.Empty(t, filesWith(t, c.disk, "paste 4."))
}

func TestUnreadableBodyStopsNoSnapshot(t *testing.T) {
	c := newPastedChat(t, state.NewestRules)
	c.view()
	c.fault = failPasteReads
	require.ErrorIs(t, c.serve(1, 10), state.ErrCorrupt)
	c.want = append(c.want, "more")
	c.do(encodeCounted(state.AppendHeader{ID: []byte(c.id)}, "more", 0))
	c.settle()
	c.fault = nil
	c.restart()
	c.requireWhole(c.n)
}

// Each record can be made again from a replica that has the context in memory.
func TestCachedBodiesRepairRecords(t *testing.T) {
	c := newPastedChat(t, state.NewestRules)
	require.NoError(t, c.serve(1, 10))
	refs := c.g.machine.ColdRefs()
	require.Len(t, refs, 11)
	for _, ref := range refs {
		require.NotNil(t, state.Matching(c.view().Context().Encoder(ref.Sum)(), ref.Sum))
	}
}

func TestVerifyReadsBodies(t *testing.T) {
	c := newPastedChat(t, state.NewestRules)
	// A load reads the newest page, so that must be no paste.
	c.do(encodeCounted(state.AppendHeader{ID: []byte(c.id)}, strings.Repeat("more ", 3000), 0))
	c.settle()
	_, err := Verify(Options{Dir: "/data", FS: c.disk})
	require.NoError(t, err)
	_, err = Verify(Options{Dir: "/data", FS: walfs.NewFaulty(c.disk, failPasteReads)})
	require.ErrorContains(t, err, c.id)
}

func TestUnreadableBodyStopsOnlyItsOwnSpill(t *testing.T) {
	c := newPastedChat(t, state.NewestRules)
	faulty := c.change
	c.change = func(o *Options) {
		faulty(o)
		o.TailKeep, o.SpillBytes, o.ParkAfter = 2, 1, time.Hour
	}
	c.restart()
	other := c.newID()
	for _, id := range []string{c.id, other} {
		policy := state.Policy{Strategy: state.LastN, Limit: 1}
		c.do(state.EncodePut(nil, &state.Put{ID: []byte(id), HasPolicy: true, Policy: policy}))
	}
	question := &state.Message{
		Fields: fmt.Appendf(nil, `"role":"user","content":%q`, strings.Repeat("more ", 700)),
		Tokens: 10_000, Flags: ring.FlagRead | ring.FlagBegins,
	}
	talk := func() {
		for range 30 {
			for _, id := range []string{c.id, other} {
				c.do(state.AppendMessage(state.BeginAppend(nil, state.AppendHeader{ID: []byte(id), Count: 1}), question))
			}
			c.pass(50)
			c.n.StepSnapshots()
		}
		for range 100 {
			c.pass(50)
			c.n.StepSnapshots()
		}
	}
	c.fault = failPasteReads
	talk()
	var v state.View
	require.Equal(t, state.CodeOK, c.n.Read([]byte(other), &v))
	require.Greater(t, v.First, uint64(1))
	require.Equal(t, uint64(1), c.view().First)

	c.fault = nil
	c.g.machine.SetDamaged(false) // as after a repair
	talk()
	require.Greater(t, c.view().First, uint64(10))
}
