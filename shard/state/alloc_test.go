//go:build !race

package state

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"

	"github.com/fastpaca/context-store/ring"
	"github.com/stretchr/testify/require"
)

// Pages are allocated in steady state: one of 64 KiB per 250 messages of this size, plus a directory now
// and then. AllocsPerRun rounds down, so that 0 means less than one allocation per run.
const allocRuns = 5000

func allocMachine(t testing.TB, rules uint32, p *Put) (*Machine, *Context) {
	m := machineAt(0, rules)
	var res Result
	p.ID = []byte("support-123")
	require.NoError(t, m.Apply(1, EncodePut(nil, p), &res))
	return m, m.Lookup(p.ID)
}

func TestAppendAllocatesNothing(t *testing.T) {
	last := Policy{Strategy: LastN, Limit: 50, Config: []byte(`{"limit":50}`)}
	keep := Policy{Strategy: Budget, Limit: DefaultKeepPPB}
	skip := Policy{Strategy: SkipParts, Limit: 50, SkipKinds: []string{"tool"}, Config: []byte(`{"limit":50}`)}
	for _, c := range []struct {
		name  string
		put   Put
		rules uint32
		loop  bool // one long answer
	}{
		{"version 0: under the trigger", Put{HasBudget: true, TokenBudget: 1 << 40}, RulesFirst, false},
		{"version 0: last_n cutting each time", Put{HasBudget: true, TokenBudget: 1000, HasPolicy: true, Policy: last}, RulesFirst, false},
		{"version 0: skip_parts with nothing to skip", Put{HasBudget: true, TokenBudget: 1000, HasPolicy: true, Policy: skip}, RulesFirst, false},
		{"version 1: under the trigger", Put{HasBudget: true, TokenBudget: 1 << 40}, RulesUnits, false},
		{"version 1: last_n cutting each time", Put{HasBudget: true, TokenBudget: 1000, HasPolicy: true, Policy: last}, RulesUnits, false},
		{"version 1: last_n in a long loop", Put{HasBudget: true, TokenBudget: 1000, HasPolicy: true, Policy: last}, RulesUnits, true},
		{"version 1: skip_parts with nothing to skip", Put{HasBudget: true, TokenBudget: 1000, HasPolicy: true, Policy: skip}, RulesUnits, false},
		{"version 1: budget", Put{HasBudget: true, TokenBudget: 1000, HasPolicy: true, Policy: keep}, RulesUnits, false},
		{"version 1: budget in a long loop", Put{HasBudget: true, TokenBudget: 1000, HasPolicy: true, Policy: keep}, RulesUnits, true},
		{"under the trigger", Put{HasBudget: true, TokenBudget: 1 << 40}, NewestRules, false},
		{"last_n cutting each time", Put{HasBudget: true, TokenBudget: 1000, HasPolicy: true, Policy: last}, NewestRules, false},
		{"last_n in a long loop", Put{HasBudget: true, TokenBudget: 1000, HasPolicy: true, Policy: last}, NewestRules, true},
		{"skip_parts with nothing to skip", Put{HasBudget: true, TokenBudget: 1000, HasPolicy: true, Policy: skip}, NewestRules, false},
		{"budget", Put{HasBudget: true, TokenBudget: 1000, HasPolicy: true, Policy: keep}, NewestRules, false},
		{"budget in a long loop", Put{HasBudget: true, TokenBudget: 1000, HasPolicy: true, Policy: keep}, NewestRules, true},
	} {
		t.Run(c.name, func(t *testing.T) {
			m, _ := allocMachine(t, c.rules, &c.put)
			msg := chatMessage()
			if c.rules >= RulesTally {
				msg = afterIntake(msg)
			}
			h := AppendHeader{ID: []byte("support-123"), HasIfVersion: true, Count: 1}
			var cmd []byte
			var res Result
			n := uint64(0)
			run := func() {
				n++
				if c.loop && n == 2 {
					msg.Fields = bytes.Replace(msg.Fields, []byte(`"user"`), []byte(`"assistant"`), 1)
					msg.Flags &^= ring.FlagBegins
				}
				h.IfVersion = n - 1
				cmd = AppendMessage(BeginAppend(cmd[:0], h), msg)
				StampTime(cmd, testTime+int64(n))
				if err := m.Apply(n, cmd, &res); err != nil || res.Version != n {
					panic(fmt.Sprint(err, res))
				}
			}
			for range 1000 {
				run()
			}
			var before, after runtime.MemStats
			runtime.ReadMemStats(&before)
			allowed := 0.0
			if c.rules >= RulesTally && c.put.Policy.Strategy == SkipParts {
				allowed = 1 // each question moves Tally.Saved, which takes a new Ext
			}
			require.LessOrEqual(t, testing.AllocsPerRun(allocRuns, run), allowed)
			runtime.ReadMemStats(&after)
			t.Logf("%.4f allocations and %d bytes per append of %d bytes",
				float64(after.Mallocs-before.Mallocs)/(allocRuns+1), (after.TotalAlloc-before.TotalAlloc)/(allocRuns+1), len(cmd))
		})
	}
}

func TestReadsAllocateNothing(t *testing.T) {
	for _, rules := range []uint32{RulesFirst, NewestRules} {
		readsAllocateNothing(t, rules)
	}
}

func readsAllocateNothing(t *testing.T, rules uint32) {
	m, c := allocMachine(t, rules, &Put{HasBudget: true, TokenBudget: 2000})
	cmd := AppendMessage(BeginAppend(nil, AppendHeader{ID: []byte("support-123"), Count: 1}), chatMessage())
	var res Result
	for i := range uint64(500) {
		require.NoError(t, m.Apply(i+2, cmd, &res))
	}
	var v View
	id := []byte("support-123")
	buf := make([]byte, 0, 1<<20)
	for name, read := range map[string]func(){
		"lookup": func() { m.Lookup(id) },
		"view":   func() { c.View(&v) },
		"tail":   func() { c.View(&v); buf = v.AppendTailEnd(v.AppendMessages(buf[:0], v.Last-52, v.Last-3)) },
		"history": func() {
			c.View(&v)
			buf = v.AppendHistoryEnd(v.AppendMessages(buf[:0], v.Last-49, v.Last-30), v.Last-29)
		},
		"context": func() { c.View(&v); buf = v.AppendContext(buf[:0]) },
		"event": func() {
			c.View(&v)
			cur := Cursor{Version: 490}
			buf, _, _ = v.NextEvent(buf[:0], &cur, true)
		},
		"wake": func() { c.WakeSubscribers() },
	} {
		require.Zero(t, testing.AllocsPerRun(200, read), name)
		require.LessOrEqual(t, len(buf), 1<<20)
	}
}

// heap is the memory of what is reachable.
func heap() uint64 {
	var s runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&s)
	return s.HeapAlloc
}

// An empty context must stay small: nodes hold a million of them.
func TestEmptyContextBytes(t *testing.T) {
	const n = 50_000
	m := newestMachine(0)
	var res Result
	before := heap()
	var cmd []byte
	for i := range uint64(n) {
		cmd = EncodePut(cmd[:0], &Put{ID: fmt.Appendf(nil, "context-%08d", i)})
		require.NoError(t, m.Apply(i+1, cmd, &res))
	}
	res = Result{}
	per := float64(heap()-before) / n
	t.Logf("%.0f bytes per empty context; Machine.Bytes says %.0f", per, float64(m.Bytes())/n)
	require.Less(t, per, 600.0)
	require.InDelta(t, per, float64(m.Bytes())/n, 150)

	before = heap()
	cmd = AppendMessage(BeginAppend(nil, AppendHeader{ID: []byte("context-00000000"), Count: 1}), chatMessage())
	for i := range uint64(n) {
		copy(cmd[headerSize:], fmt.Appendf(nil, "context-%08d", i))
		require.NoError(t, m.Apply(n+i, cmd, &res))
	}
	res = Result{}
	t.Logf("%.0f bytes more with one message of %d bytes", float64(heap()-before)/n, len(cmd))
	runtime.KeepAlive(m)
}

// TestCatalogBytes: what lists need of a context stays in memory for ever, with a million of them.
func TestCatalogBytes(t *testing.T) {
	const n, id, pairs = 50_000, 20, 2
	var l catalog
	before := heap()
	for i := range uint32(n) {
		l.add(i, &listed{id: fmt.Appendf(nil, "context-%012d", i), pairs: []uint32{7, 1000 + i}})
	}
	per := float64(heap()-before) / n
	t.Logf("%.1f bytes per context with an id of %d and %d pairs of metadata; the catalog says %.1f", per, id, pairs, float64(l.bytes.Load())/n)
	const uncounted = 8 // catalogChunk.message
	require.Less(t, per, catalogBytes+uncounted+id+pairs*pairBytes+2.0)
	require.InDelta(t, per-uncounted, float64(l.bytes.Load())/n, 2)
	runtime.KeepAlive(&l)
}
