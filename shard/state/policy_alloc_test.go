//go:build !race

package state

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// agentAt returns a context in which an agent has worked on so many tasks.
func agentAt(t *testing.T, rules uint32, put Put, tasks int) *talk {
	k, rng := newTalkAt(t, rules, put), rand.New(rand.NewPCG(1, 37))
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
	for _, policy := range []Policy{DefaultPolicy(), {Strategy: Manual}, budgetPolicy(Retention{}), budgetPolicy(Retention{First: 2})} {
		k := agentAt(t, RulesKeep, settings(8000, policy), 60)
		v, history := k.view(), k.history(new(int))
		var w Window
		var out []byte
		for _, ceiling := range []uint64{0, 3000, 20_000} {
			require.Zero(t, testing.AllocsPerRun(5, func() {
				v.WindowFrom(history, ceiling, &w)
				w.StaleThinking()
				out = w.Append(out[:0])
				w.Reset()
			}), "%+v, ceiling %d", policy, ceiling)
		}
	}
}
