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

// requireSameWindows compares the reads of v with those of k, which has all messages in memory. It
// returns how many messages v has loaded.
func (k *talk) requireSameWindows(v *state.View, what string, ceilings ...uint64) (loads int) {
	k.t.Helper()
	show := func(w *Window) string {
		return fmt.Sprintln(w.StaleThinking()) + string(w.AppendLeftOut(nil)) + response(w)
	}
	for _, ceiling := range ceilings {
		want := show(build(k.t, k.view(), k.history(new(int)), ceiling))
		got := show(build(k.t, v, k.history(&loads), ceiling))
		require.True(k.t, want == got, "%s, ceiling %d, %+v %+v\n%.600s\n%.600s", what, ceiling, v.Ext.Config, v.Cuts(), want, got)
	}
	return loads
}

// TestReplicasServeAlike compares a replica that has all messages with one that has only those of
// the tally.
func TestReplicasServeAlike(t *testing.T) {
	loads := 0
	for seed := range seeds(18) {
		rng := rand.New(rand.NewPCG(seed, 34))
		shape := convtest.Shapes()[seed%9]
		k := &editor{rng: rng, talk: newTalk(t, randomSettings(rng, state.Budget))}
		if seed%3 == 0 { // longer than a read reaches
			for range 40 {
				next := convtest.New(rng, shape, 4)
				k.live = append(k.live, k.shown(k.append(k.count(), next...).FirstSeq, next)...)
			}
		}
		for i := range 20 {
			k.step(convtest.New(rng, shape, 1))
			if rng.IntN(6) == 0 {
				k.put(randomSettings(rng, []state.Strategy{state.Budget, state.Budget, state.Manual, state.LastN, state.SkipParts}[rng.IntN(5)]))
			}
			what := fmt.Sprintf("seed %d, step %d", seed, i)
			loads += k.requireSameWindows(k.from(k.view().LiveFrom), what, 0, 1+rng.Uint64N(800), state.Whole)
		}
	}
	require.NotZero(t, loads, "nothing was read from history")
}

// TestReplicasAgreeOnCompactions has a provider's compaction that is older than the tally's window.
func TestReplicasAgreeOnCompactions(t *testing.T) {
	const item = `{"type":"compaction","encrypted_content":"e30="}`
	for _, distance := range []int{30, 400} {
		k := &editor{rng: rand.New(rand.NewPCG(1, 1)), talk: newTalk(t, settings(400, budgetPolicy(state.Retention{})))}
		compare := func(what string) {
			k.requireSameWindows(k.from(k.view().LiveFrom), fmt.Sprint(what, ", distance ", distance), 0, 100, 500, 1500, state.Whole)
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
		k.edit(state.Edit{Removed: []uint64{second}})
		compare("the newer one removed")
		k.edit(state.Edit{Replaces: []uint64{first + 2}}, item)
		compare("one in the place of a message that was cut")
	}
}

// TestReplicasAgreeOnMessagesWithoutFacts has a user message of version 0 that holds a tool step.
// It has facts only on a replica that loads it.
func TestReplicasAgreeOnMessagesWithoutFacts(t *testing.T) {
	k := newTalkAt(t, state.RulesFirst, settings(100, state.Policy{Strategy: state.LastN, Limit: 4}))
	k.addExchanges(3)
	k.append(100, `{"role":"user","parts":[{"type":"tool-f","toolCallId":"c","state":"output-available","input":{},"output":"Found."}]}`)
	k.append(10, `{"role":"assistant","content":"`+strings.Repeat("x", 70_000)+`"}`)
	k.addExchanges(3)
	k.apply(state.EncodeRaiseRules(nil, state.NewestRules))
	k.put(settings(1000, budgetPolicy(state.Retention{MaxResult: 20})))
	require.Positive(t, k.requireSameWindows(k.from(k.view().LiveFrom), "", 0))
}

// addSteps appends tool steps to the exchange under way. The first has signed thinking.
func (k *talk) addSteps(n int) {
	for step := range n {
		id, thinking := fmt.Sprint("t", len(k.msgs)), ""
		if step == 0 {
			thinking = `{"type":"thinking","thinking":"Hm.","signature":"s"},`
		}
		k.append(10, `{"role":"assistant","content":[`+thinking+`{"type":"tool_use","id":"`+id+`","name":"look","input":{}}]}`)
		k.append(40, `{"role":"user","content":[{"type":"tool_result","tool_use_id":"`+id+`","content":"Found."}]}`)
	}
}

// TestOrdinaryReadsNeedNoHistory: a replica keeps in memory all that a read at or below the
// context's budget looks at, so such a read works while the archive is down. Only the dialogue before
// a long run comes from history, once.
func TestOrdinaryReadsNeedNoHistory(t *testing.T) {
	for name, policy := range map[string]state.Policy{
		"last_n":                 state.DefaultPolicy(),
		"skip_parts":             {Strategy: state.SkipParts, Limit: 20, SkipKinds: state.DefaultSkipKinds()},
		"budget":                 budgetPolicy(state.Retention{}),
		"keep_first":             budgetPolicy(state.Retention{First: 1}),
		"max_tool_result_tokens": budgetPolicy(state.Retention{MaxResult: 14}),
		"keep_tool_results":      budgetPolicy(state.Retention{Results: 2}),
	} {
		t.Run(name, func(t *testing.T) {
			k := newTalk(t, settings(2000, policy))
			compare := func(what string) {
				spare := k.spare()
				require.Greater(t, spare.First, uint64(1), what)
				if spare.NewestTool() > 0 && !policy.CountsMessages() {
					require.Positive(t, k.requireSameWindows(spare, what, 0, 300), what)
				}
				require.Zero(t, k.requireSameWindows(spare, what, 0, 1500, 300, state.Whole), what)
			}
			k.append(10, `{"role":"system","content":"Be brief."}`)
			k.addExchanges(500)
			compare("a chat")

			question := k.append(10, `{"role":"user","content":"Task"}`).FirstSeq
			k.addSteps(600)
			compare("a turn that is longer than a read reaches")
			require.Subset(t, k.seqsAt(0), []int{1, int(question), int(question) + 1, int(question) + 2})

			k.append(10, `{"role":"assistant","content":"Done."}`)
			k.addExchanges(2)
			compare("after that turn")
			require.Contains(t, k.seqsAt(0), int(question))
		})
	}
}

// TestReadsLoadWhatTheySpan: without messages in memory, a read loads as many from a long
// conversation as from a short one.
func TestReadsLoadWhatTheySpan(t *testing.T) {
	loadsAt := func(exchanges int) int {
		k := newTalk(t, settings(2000, budgetPolicy(state.Retention{})))
		batch := slices.Repeat([]string{`{"role":"user","content":"Go on."}`, `{"role":"assistant","content":"Done."}`}, 150)
		for range exchanges / 150 {
			k.append(10, batch...)
		}
		return k.requireSameWindows(k.from(k.view().LiveFrom), "", 0)
	}
	short := loadsAt(600)
	require.Positive(t, short)
	require.Equal(t, short, loadsAt(18_000))
}

// TestRestoreKeepsCuts restores a context whose first messages have left memory.
func TestRestoreKeepsCuts(t *testing.T) {
	for _, rules := range []uint32{state.RulesKeep, state.NewestRules} {
		k := newTalkAt(t, rules, settings(400, budgetPolicy(state.Retention{})))
		k.addExchanges(100)
		for back := range uint64(4) {
			restored := k.from(k.view().LiveFrom - back)
			for ceiling := uint64(100); ceiling < 1000; ceiling += 70 {
				k.requireSameWindows(restored, fmt.Sprintf("version %d, %d older messages", rules, back), ceiling)
			}
		}
	}
}

// A read that cannot load what it needs fails instead of serving less.
func TestRefillNeedsHistory(t *testing.T) {
	unreadable := func(uint64) ([]byte, bool) { return nil, false }
	for _, rules := range []uint32{state.RulesLive, state.RulesKeep, state.NewestRules} {
		k := newTalkAt(t, rules, settings(100, budgetPolicy(state.Retention{})))
		k.addExchanges(1500)
		spare := k.spare()
		var w Window
		require.NoError(t, w.Build(spare, unreadable, &Request{}), "version %d", rules)
		require.ErrorIs(t, w.Build(spare, unreadable, &Request{Budget: 10_000}), ErrHistory, "version %d", rules)
	}
}
