package state

import (
	"encoding/json"
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/convtest"
	"github.com/fastpaca/context-store/internal/suite"
	"github.com/stretchr/testify/require"
)

// history reads from a machine that has all messages in memory, and counts the reads.
func (k *talk) history(loads *int) History {
	v := k.view()
	return func(seq uint64) ([]byte, bool) {
		*loads++
		json, _, _ := v.Message(seq)
		return json, json != nil
	}
}

// refilled reads a window as the server does.
func (k *talk) refilled(ceiling uint64) (a answer, w *Window) {
	k.t.Helper()
	w = new(Window)
	require.True(k.t, k.view().WindowFrom(k.history(new(int)), ceiling, w))
	b := w.Append(nil)
	require.NoError(k.t, json.Unmarshal(b, &a), string(b))
	return a, w
}

func (k *talk) seqsAt(ceiling uint64) []int {
	k.t.Helper()
	a, _ := k.refilled(ceiling)
	return convtest.Seqs(a.texts())
}

func (k *talk) put(p Put) {
	k.t.Helper()
	p.ID = talkID
	require.Equal(k.t, CodeOK, k.apply(EncodePut(nil, &p)).Code)
}

func settings(budget uint64, p Policy) Put {
	return Put{HasBudget: true, TokenBudget: budget, HasPolicy: true, Policy: p}
}

func budgetPolicy(r Retention) Policy {
	return Policy{Strategy: Budget, Limit: DefaultKeepPPB, Retention: r}
}

func randomSettings(rng *rand.Rand, strategy Strategy) Put {
	p := Policy{Strategy: strategy, Limit: 4 + rng.Uint32N(40), SkipKinds: DefaultSkipKinds()}
	if strategy == Budget {
		p.Limit = []uint32{DefaultKeepPPB, DefaultKeepPPB, 500_000_000, 900_000_000}[rng.IntN(4)]
	}
	switch rng.IntN(7) {
	case 0:
		p.First = 1 + rng.Uint32N(2)
	case 1:
		p.MaxResult = 14
	case 2:
		p.Results = 1 + rng.Uint32N(3)
	}
	return settings(60+rng.Uint64N(400), p)
}

// TestReplicasRefillAlike runs a log on a replica that keeps as few messages in memory as it may.
func TestReplicasRefillAlike(t *testing.T) {
	suite.Sequential(t)
	loads := 0
	for seed := range uint64(rounds(12)) {
		rng := rand.New(rand.NewPCG(seed, 34))
		shape := convtest.Shapes()[seed%9]
		k := &editor{rng: rng, talk: newTalk(t, randomSettings(rng, Budget))}
		spare, applied := NewMachine(0), 0
		spare.KeepTail(1)
		for i := range 30 {
			next := convtest.New(rng, shape, 1)
			if i < 2 { // pages stay small once there are several
				next[0] = next[0][:len(next[0])-1] + `,"pad":"` + strings.Repeat("x", 35_000) + `"}`
			}
			if k.step(next); rng.IntN(6) == 0 {
				k.put(randomSettings(rng, []Strategy{Budget, Budget, Manual, LastN, SkipParts}[rng.IntN(5)]))
			}
			for ; applied < len(k.log); applied++ {
				require.NoError(t, spare.Apply(uint64(applied+1), slices.Clone(k.log[applied]), new(Result)))
				if sp := spare.BeginSpill(); sp != nil {
					spare.EndSpill(sp)
				}
			}
			var v View
			spare.Lookup(talkID).View(&v)
			for _, ceiling := range []uint64{0, 1 + rng.Uint64N(800), Whole} {
				var got, want Window
				require.True(t, v.WindowFrom(k.history(&loads), ceiling, &got))
				require.True(t, k.view().WindowFrom(k.history(new(int)), ceiling, &want))
				show := func(w *Window) string {
					return fmt.Sprintln(w.StaleThinking()) + string(w.AppendFacts(nil)) + fmt.Sprint(crc32.ChecksumIEEE(w.AppendMessages(nil)))
				}
				quick := Window{IgnoreThinking: true}
				require.True(t, v.WindowFrom(k.history(new(int)), ceiling, &quick))
				require.Equal(t, string(want.AppendFacts(nil)), string(quick.AppendFacts(nil)), "seed %d, step %d, ceiling %d", seed, i, ceiling)
				require.Equal(t, show(&want), show(&got), "seed %d, step %d, ceiling %d, %+v %+v", seed, i, ceiling, v.Ext.Config, v.Ext.Cuts)
			}
		}
	}
	require.NotZero(t, loads, "nothing was read from history")
}

// spare returns the view of a replica that keeps as few messages in memory as it may, after a
// restart.
func (k *talk) spare() *View {
	m := NewMachine(0)
	m.KeepTail(1)
	for i, cmd := range k.log {
		require.NoError(k.t, m.Apply(uint64(i+1), slices.Clone(cmd), new(Result)))
		if sp := m.BeginSpill(); sp != nil {
			m.EndSpill(sp)
		}
	}
	m.BeginSnapshot(k.index, 1)
	var v View
	loadCaptured(k.t, m.CaptureSome(10)).Lookup(talkID).View(&v)
	require.Greater(k.t, v.First, uint64(1))
	return &v
}

// addExchanges appends plain exchanges of 20 tokens. The first ones are long, since pages stay
// small once there are several.
func (k *talk) addExchanges(n int) {
	for range n {
		pad := ""
		if len(k.msgs) < 4 {
			pad = strings.Repeat("x", 35_000)
		}
		k.append(10, `{"role":"user","content":"Go on.`+pad+`"}`)
		k.append(10, `{"role":"assistant","content":"Done."}`)
	}
}

// TestReplicasAgreeOnCompactions has a provider's compaction that is older than the stored window,
// and so in the memory of only some replicas.
func TestReplicasAgreeOnCompactions(t *testing.T) {
	const item = `{"type":"compaction","encrypted_content":"e30="}`
	for _, distance := range []int{30, 200} {
		k := &editor{rng: rand.New(rand.NewPCG(1, 1)), talk: newTalk(t, settings(400, budgetPolicy(Retention{})))}
		compare := func(what string) {
			spare := k.spare()
			for _, ceiling := range []uint64{0, 100, 500, 1500, Whole} {
				var got Window
				require.True(t, spare.WindowFrom(k.history(new(int)), ceiling, &got))
				_, want := k.refilled(ceiling)
				require.Equal(t, string(want.AppendFacts(nil)), string(got.AppendFacts(nil)), "%s, distance %d, ceiling %d", what, distance, ceiling)
			}
		}
		k.addExchanges(3)
		first := k.append(5, item).FirstSeq
		k.addExchanges(distance)
		require.Contains(t, k.seqsAt(0), int(first))
		k.append(10, `{"role":"user","content":"More."}`)
		second := k.append(5, item).FirstSeq
		compare("a newer one in the newest step")
		k.addExchanges(distance)
		compare("a newer one")
		require.NotContains(t, k.seqsAt(0), int(first))
		k.edit(Edit{Removed: []uint64{second}})
		compare("the newer one removed")
		k.edit(Edit{Replaces: []uint64{first + 2}}, item)
		compare("one in the place of a message that was cut")
	}
}

// TestRestoreKeepsCuts restores a context whose first messages have left memory.
func TestRestoreKeepsCuts(t *testing.T) {
	k := newTalk(t, settings(400, budgetPolicy(Retention{})))
	k.addExchanges(100)
	var v View
	p := k.m.Lookup(talkID).Portable(&v)
	for first := v.LiveFrom - 3; first <= v.LiveFrom; first++ {
		restored, err := RestoreMachine(Of(talkID), &PortableShard{Rules: RulesKeep})
		require.NoError(t, err)
		require.NoError(t, restored.Restore(&p, v.AppendStored(nil, first, v.Last, 1<<30)))
		var again View
		restored.Lookup(talkID).View(&again)
		for ceiling := uint64(100); ceiling < 1000; ceiling += 70 {
			var got Window
			require.True(t, again.WindowFrom(k.history(new(int)), ceiling, &got))
			_, want := k.refilled(ceiling)
			require.Equal(t, string(want.AppendFacts(nil)), string(got.AppendFacts(nil)), "from %d, ceiling %d", first, ceiling)
		}
	}
}
