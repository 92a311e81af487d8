//go:build !race

package window

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// agentAt returns a context in which an agent has worked on so many tasks.
func agentAt(t *testing.T, put state.Put, tasks int) *talk {
	k, rng := newTalk(t, put), rand.New(rand.NewPCG(1, 37))
	for task := range tasks {
		k.append(30, `{"role":"user","content":"Task"}`)
		for step := range 1 + rng.IntN(6) {
			id := fmt.Sprint("c", task, "_", step)
			k.append(30, `{"role":"assistant","content":null,"tool_calls":[{"id":"`+id+`"}]}`)
			k.append(20+rng.Uint32N(300), `{"role":"tool","tool_call_id":"`+id+`","content":"Found."}`)
		}
		k.append(60, `{"role":"assistant","content":"Done."}`)
	}
	return k
}

func TestCutWindowsDoNotAllocate(t *testing.T) {
	for _, policy := range []state.Policy{
		state.DefaultPolicy(), {Strategy: state.Manual}, budgetPolicy(state.Retention{}), budgetPolicy(state.Retention{First: 2}),
	} {
		k := agentAt(t, settings(8000, policy), 60)
		v, history := k.view(), k.history(new(int))
		var w Window
		var out []byte
		for _, ceiling := range []uint64{0, 3000, 20_000} {
			r := Request{Budget: ceiling}
			require.Zero(t, testing.AllocsPerRun(5, func() {
				_ = w.Build(v, history, &r) // a failure would allocate
				out = w.AppendFacts(w.AppendMessages(out[:0]))
				w.Reset()
			}), "%+v, ceiling %d", policy, ceiling)
		}
	}
}
