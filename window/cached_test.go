package window

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// TestWindowsAreCached measures how much of each window a provider's prompt cache has from the one
// before: the messages at the beginning that are the same. The context is at its limit all the
// time.
func TestWindowsAreCached(t *testing.T) {
	for name, put := range map[string]state.Put{
		"default": {},
		"budget":  {HasPolicy: true, Policy: state.Policy{Strategy: state.Budget, Limit: state.DefaultKeepPPB}},
		"manual":  {HasPolicy: true, Policy: state.Policy{Strategy: state.Manual}},
		"skip":    {HasPolicy: true, Policy: state.Policy{Strategy: state.SkipParts, Limit: state.DefaultLimit, SkipKinds: state.DefaultSkipKinds()}},
	} {
		for _, tools := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, tools %t", name, tools), func(t *testing.T) {
				rng := rand.New(rand.NewPCG(1, 85))
				k := newTalk(t, put)
				var before answer
				cached, all, wrong, reads := 0.0, 0.0, 0, 0
				for i := range 500 {
					tokens := 10 + rng.Uint32N(151) // 85 on average
					call := fmt.Sprintf("call_%d", i/4)
					exchange := []string{`{"role":"user","content":"Question"}`, `{"role":"assistant","content":"Answer"}`}
					if tools {
						exchange = slices.Insert(exchange, 1, `{"role":"assistant","content":null,"tool_calls":[{"id":"`+call+`"}]}`,
							`{"role":"tool","tool_call_id":"`+call+`","content":"7"}`)
					}
					k.append(tokens, exchange[i%len(exchange)])
					// The model answers questions and results.
					if i < 200 || i%2 == 1 {
						continue
					}
					now := k.windowWithNotes()
					if before.Messages != nil {
						equal := 0
						for equal < len(before.Messages) && string(before.Messages[equal]) == string(now.Messages[equal]) {
							equal++
						}
						reads++
						if equal < before.Stable {
							wrong++
						}
						for n, m := range now.texts() {
							size := float64(tokensIn(t, m))
							all += size
							if n < equal {
								cached += size
							}
						}
					}
					before = now
				}
				t.Logf("%.1f%% cached, %d of %d windows were less stable than they said", 100*cached/all, wrong, reads)
				if name != "skip" { // it changes each exchange once more
					require.Greater(t, cached/all, 0.9)
				}
				require.Less(t, wrong, reads/20)
			})
		}
	}
}

// TestCutsMakeRoomBesideLargeSteps has steps about as large as the room above keep. The oracle is
// a window that every cut takes down to keep exactly.
func TestCutsMakeRoomBesideLargeSteps(t *testing.T) {
	const budget, aim = 8000, 7200
	rng := rand.New(rand.NewPCG(1, 86))
	k := newTalk(t, settings(budget, state.Policy{Strategy: state.Budget, Limit: 900_000_000}))
	exchange := []role{asQuestion, asCall, asResult, asCall, asResult, asReply}
	mean := map[role]float64{asQuestion: 40, asCall: 10, asResult: 550, asReply: 200}
	var cuts, leftOut, idealCuts, idealSize int
	for i := range 1800 {
		kind := exchange[i%len(exchange)]
		tokens := 1 + int(rng.ExpFloat64()*mean[kind])
		k.append(uint32(tokens), kind.json(i+1))
		idealSize += tokens
		if kind == asCall || kind == asReply {
			continue // no model is called after these
		}
		if idealSize > budget {
			idealSize = aim
			idealCuts++
		}
		w := build(t, k.view(), k.history(new(int)), 0)
		if w.LeftOut() != leftOut {
			leftOut = w.LeftOut()
			cuts++
		}
	}
	require.InEpsilon(t, idealCuts, cuts, 0.1)
}

func tokensIn(t *testing.T, m string) uint32 {
	n, _, ok := state.StoredFacts([]byte(m))
	require.True(t, ok, m)
	return n
}
