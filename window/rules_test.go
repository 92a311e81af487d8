package window

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// versionFor returns the state machine version of a seed. Every third one is an upgrade that is
// held at version 3.
func versionFor(seed uint64) uint32 {
	if seed%3 == 2 {
		return state.RulesKeep
	}
	return state.NewestRules
}

// TestPoliciesBreakNoRule appends conversations of every shape under every policy, with budgets so
// small that each message may cut the window, and looks at the window after each.
func TestPoliciesBreakNoRule(t *testing.T) {
	for _, shape := range convtest.Shapes() {
		t.Run(shape, func(t *testing.T) {
			for seed := range seeds(24) {
				rng := rand.New(rand.NewPCG(seed, 7))
				limit := 1 + uint32(seed)%12
				policy := []state.Policy{
					{Strategy: state.LastN, Limit: limit},
					{Strategy: state.SkipParts, Limit: limit + 5, SkipKinds: state.DefaultSkipKinds()},
					{Strategy: state.Budget, Limit: state.DefaultKeepPPB},
					{Strategy: state.SkipParts, Limit: limit + 5, SkipKinds: []string{"reasoning"}},
				}[seed%4]
				k := newTalkAt(t, versionFor(seed), state.Put{HasBudget: true, TokenBudget: 10 + rng.Uint64N(200), HasPolicy: true, Policy: policy})
				what := fmt.Sprintf("seed %d, %s %d", seed, policy.Strategy, limit)
				for _, s := range convtest.Rich(rng, shape, 1+rng.IntN(6)) {
					k.append(1+rng.Uint32N(30), s)
					k.check(what, shape, k.window(1<<40))
					k.check(what, shape, k.window(0))
					if rng.IntN(10) == 0 {
						k.reload()
					}
				}
				k.same()
			}
		})
	}
}

// TestSummariesBreakNoRule summarizes conversations of every shape at every seq, also between a
// call and its result, while messages go on arriving, and with messages that are evicted.
func TestSummariesBreakNoRule(t *testing.T) {
	for _, shape := range convtest.Shapes() {
		t.Run(shape, func(t *testing.T) {
			for seed := range seeds(24) {
				rng := rand.New(rand.NewPCG(seed, 340))
				k := newTalkAt(t, versionFor(seed), state.Put{HasBudget: true, TokenBudget: 100 + rng.Uint64N(500)})
				covered, what := uint64(0), ""
				look := func() {
					t.Helper()
					for _, ceiling := range []uint64{0, 1 << 40, 1 + rng.Uint64N(200)} {
						a := k.window(ceiling)
						seqs := convtest.Seqs(a.texts())
						said := fmt.Sprintf("seed %d, %s, ceiling %d: %v of\n%s", seed, what, ceiling, seqs, strings.Join(k.msgs, "\n"))
						require.NoError(t, convtest.Check(shape, k.msgs, a.texts()), said)
						if newest, _ := convtest.Newest(k.msgs); uint64(newest) > covered {
							require.Contains(t, seqs, newest, said)
						}
					}
				}
				for _, s := range convtest.Rich(rng, shape, 2+rng.IntN(4)) {
					k.append(1+rng.Uint32N(30), s)
					look()
					last := uint64(len(k.msgs))
					switch rng.IntN(8) {
					case 0:
						through := 1 + rng.Uint64N(last)
						what += fmt.Sprintf(", summary %d at %d", through, last)
						res := k.summarize(through, toldSummary)
						if through <= covered {
							require.Equal(t, state.ConflictSummarized, res.Conflict)
							require.Equal(t, covered, res.Through)
							break
						}
						require.Equal(t, state.CodeOK, res.Code)
						covered = through
						look()
					case 1:
						what += fmt.Sprintf(", compaction at %d", last)
						require.Equal(t, state.CodeOK, k.replace(state.BeginCompact, state.AppendHeader{}, toldSummary).Code)
						covered = last
						look()
					case 2:
						require.Equal(t, state.CodeOK, k.apply(state.EncodeAckArchived(nil, talkID, last, rng.Uint64N(3))).Code)
					case 3:
						k.reload()
						look()
					}
				}
				k.same()
			}
		})
	}
}

// TestWindowFollowsFromLiveView edits conversations and changes their settings. Each window must be
// valid, and with the policies budget and manual equal to that of a context without that past.
func TestWindowFollowsFromLiveView(t *testing.T) {
	compared := 0
	for seed := range seeds(36) {
		rng := rand.New(rand.NewPCG(seed, 33))
		shape := convtest.Shapes()[seed%9]
		settings := func(strategy state.Strategy) state.Put {
			put := randomSettings(rng, strategy)
			if shape == "gemini" { // convtest pairs its results by their outputs
				put.Policy.MaxResult, put.Policy.Results = 0, 0
			}
			return put
		}
		put := settings(state.Strategy(seed % 4))
		k := &editor{rng: rng, talk: newTalk(t, put)}
		sameGrid := true // until max_tool_result_tokens changes
		for i := range 24 {
			switch next := convtest.New(rng, shape, 1); rng.IntN(8) {
			case 0:
				was := put.Policy.MaxResult
				put = settings([]state.Strategy{state.Budget, state.Budget, state.Manual, state.LastN, state.SkipParts}[rng.IntN(5)])
				sameGrid = sameGrid && (was == put.Policy.MaxResult || len(k.live) == 0)
				k.put(put)
			case 1, 2, 3:
				k.step(next)
			default:
				for _, m := range next {
					k.live = append(k.live, shownMsg{k.append(1+rng.Uint32N(30), m).FirstSeq, m})
				}
			}
			if len(k.live) == 0 {
				continue
			}
			if rng.IntN(8) == 0 {
				k.reload()
			}
			fresh, what := k.fresh(put), fmt.Sprintf("seed %d, step %d, %+v, %+v", seed, i, put, k.view().Ext.Cuts)
			for _, ceiling := range []uint64{0, 1 + rng.Uint64N(800), 1 << 40} {
				a := k.window(ceiling)
				live, window := k.renumbered(a)
				what := fmt.Sprintf("%s, ceiling %d: %v", what, ceiling, convtest.Seqs(window))
				require.NoError(t, convtest.Check(shape, live, window), what)
				require.True(t, a.OverBudget || a.Used <= max(ceiling, put.TokenBudget), what)
				if !put.Policy.CountsMessages() && (ceiling == 1<<40 || sameGrid) {
					want := fresh.window(ceiling)
					require.True(t, slices.Equal(contents(want), contents(a)), "%s, fresh %v", what, convtest.Seqs(want.texts()))
					compared++
				}
			}
		}
		k.same()
	}
	require.Greater(t, compared, 10*int(seeds(36)))
}

// TestEqualLogsGiveEqualUnits mixes all commands, with snapshots in between at any point.
func TestEqualLogsGiveEqualUnits(t *testing.T) {
	for seed := range seeds(30) {
		rng := rand.New(rand.NewPCG(seed, 8))
		shape := convtest.Shapes()[rng.IntN(len(convtest.Shapes()))]
		k := newTalkAt(t, versionFor(seed), state.Put{HasBudget: true, TokenBudget: 200})
		for i, s := range convtest.Rich(rng, shape, 10) {
			k.append(1+rng.Uint32N(30), s)
			last := uint64(i + 1)
			switch rng.IntN(14) {
			case 0, 1:
				policy := state.Policy{Strategy: state.Strategy(rng.IntN(4)), Limit: 1 + rng.Uint32N(20), SkipKinds: state.DefaultSkipKinds(), Config: []byte(`{}`)}
				if policy.Strategy == state.Budget {
					policy.Limit = 1 + rng.Uint32N(state.RatioOne)
				}
				k.apply(state.EncodePut(nil, &state.Put{ID: talkID, HasBudget: true, TokenBudget: 20 + rng.Uint64N(300), HasPolicy: true, Policy: policy}))
			case 2:
				k.summarize(1+rng.Uint64N(last), toldSummary)
			case 3:
				k.replace(state.BeginCompact, state.AppendHeader{}, toldSummary, `{"role":"assistant","content":"Understood."}`)
			case 4:
				k.apply(state.EncodeClaim(nil, talkID, 5, 0))
			case 5:
				used := k.window(0).Used
				k.apply(state.EncodeReportUsage(nil, talkID, used, used*uint64(5+rng.IntN(15))/10+rng.Uint64N(50)))
			case 6:
				k.apply(state.EncodeAckArchived(nil, talkID, last, rng.Uint64N(5)))
			case 7:
				k.reload()
			}
			a := k.window(0)
			require.NoError(t, convtest.Check(shape, k.msgs, a.texts()), "seed %d, %s: %v", seed, shape, convtest.Seqs(a.texts()))
			if !a.OverBudget {
				require.LessOrEqual(t, a.Used, k.view().Ext.Config.TokenBudget)
			}
		}
		k.same()
	}
}
