package window

import (
	"encoding/json"
	"math"
	"math/rand/v2"
	"regexp"
	"slices"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// twins are the same conversation under state machine versions 4 and 3.
type twins struct {
	now, before *editor
	cursors     [2]state.Cursor
}

func newTwins(t *testing.T, seed uint64, put state.Put) *twins {
	return &twins{
		now:    &editor{rng: rand.New(rand.NewPCG(seed, 41)), talk: newTalk(t, put)},
		before: &editor{rng: rand.New(rand.NewPCG(seed, 41)), talk: newTalkAt(t, state.RulesKeep, put)},
	}
}

func (p *twins) each(f func(k *editor)) {
	f(p.now)
	f(p.before)
}

// events returns the events of both since the last call.
func (p *twins) events() (now, before []string) {
	var lists [2][]string
	for i, k := range []*editor{p.now, p.before} {
		// Bounded by the versions of the view.
		for v := k.view(); ; {
			event, _, more := v.NextEvent(nil, &p.cursors[i], false)
			if !more {
				break
			}
			lists[i] = append(lists[i], string(event))
		}
	}
	return lists[0], lists[1]
}

func tallyPolicies() []state.Policy {
	return []state.Policy{
		budgetPolicy(state.Retention{}),
		budgetPolicy(state.Retention{First: 1}),
		{Strategy: state.LastN, Limit: 20},
		{Strategy: state.SkipParts, Limit: 20, SkipKinds: state.DefaultSkipKinds()},
		{Strategy: state.Manual},
	}
}

// TestPlainChatsHaveTheEventsOfVersion3 compares cuts, used_tokens and needs_compaction, also after
// edits and summaries. Version 3 stops asking for a summary when the policy "budget" has cut.
func TestPlainChatsHaveTheEventsOfVersion3(t *testing.T) {
	cuts := 0
	for seed := range seeds(40) {
		p := newTwins(t, seed, settings(200+10*(seed%40), tallyPolicies()[seed%5]))
		for i := range 150 {
			p.each(func(k *editor) {
				next := []string{`{"role":"user","content":"Go on."}`, `{"role":"assistant","content":"Done."}`}
				switch choice := k.rng.IntN(20); {
				case i == 0 && seed%2 == 0:
					k.append(15, `{"role":"system","content":"Be brief."}`)
				case choice == 0 && len(k.live) > 6:
					k.summarize(k.live[len(k.live)-3].seq, toldSummary)
				case choice == 1 && len(k.live) > 0: // a regenerate
					last := &k.live[len(k.live)-1]
					last.seq = k.edit(state.Edit{Replaces: []uint64{last.seq}}, last.text).FirstSeq
				default:
					for _, m := range next {
						k.live = append(k.live, shownMsg{k.append(k.count(), m).FirstSeq, m})
					}
				}
			})
			now, before := p.events()
			if v := p.now.view(); v.Ext.Config.Policy.Strategy == state.Budget && v.Ext.Trimmed(v.LiveFrom) {
				require.True(t, lastContextEvent(t, now).Needs || !lastContextEvent(t, before).Needs, "seed %d, step %d", seed, i)
				now, before = withoutNeeds(now), withoutNeeds(before)
			}
			require.Equal(t, before, now, "seed %d, step %d", seed, i)
			cuts += len(now) - 4
		}
	}
	require.Positive(t, cuts)
}

var needsField = regexp.MustCompile(`"needs_compaction":\w+`)

func withoutNeeds(events []string) (rest []string) {
	for _, event := range events {
		rest = append(rest, needsField.ReplaceAllString(event, ""))
	}
	return rest
}

// TestAgentsAreCountedAboutAsInVersion3 runs a worker that summarizes when version 3 asks for it.
// Version 4 must have asked by then. With -v the test reports how far used_tokens is off.
func TestAgentsAreCountedAboutAsInVersion3(t *testing.T) {
	const budget = 600
	for _, policy := range tallyPolicies() {
		var off []float64
		early := 0
		for seed := range seeds(9) {
			p := newTwins(t, seed, settings(budget, policy))
			told := false
			for i, text := range convtest.New(rand.New(rand.NewPCG(seed, 42)), convtest.Shapes()[seed%9], 60) {
				p.each(func(k *editor) { k.append(k.count(), text) })
				now, before := p.events()
				got, want := lastContextEvent(t, now), lastContextEvent(t, before)
				off = append(off, math.Abs(float64(got.Used)-float64(want.Used))*100/budget)
				if got.Needs && !want.Needs {
					early++
				}
				told = told || got.Needs
				if !want.Needs {
					continue
				}
				require.True(t, told, "%s, seed %d, message %d", policy.Name(), seed, i)
				if seed%3 > 0 && i%40 == 0 { // the worker is slow, and in some runs there is none
					p.each(func(k *editor) { k.replace(state.BeginCompact, state.AppendHeader{}, toldSummary) })
					told = false
				}
			}
		}
		slices.Sort(off)
		median, p95 := off[len(off)/2], off[len(off)*95/100]
		t.Logf("%s: used_tokens is off by %.0f%% of the budget at the median and %.0f%% at p95; needs_compaction is early in %d of %d versions",
			policy.Name(), median, p95, early, len(off))
		require.Less(t, median, 15.0)
	}
}

type contextEvent struct {
	Used  uint64 `json:"used_tokens"`
	Needs bool   `json:"needs_compaction"`
}

func lastContextEvent(t *testing.T, events []string) (e contextEvent) {
	require.NoError(t, json.Unmarshal([]byte(events[len(events)-1]), &e))
	return e
}

func TestOnlyAFirstStepWithSignedThinkingStays(t *testing.T) {
	for before, stays := range map[string]bool{
		`{"type":"text","text":"Let me look."}`:                false,
		`{"type":"thinking","thinking":"Hm.","signature":"s"}`: true,
	} {
		for _, rules := range []uint32{state.RulesKeep, state.RulesTally} {
			k := newTalkAt(t, rules, settings(300, state.Policy{Strategy: state.LastN, Limit: 6}))
			k.append(10, `{"role":"user","content":"Task"}`)
			k.append(10, `{"role":"assistant","content":[`+before+`,{"type":"tool_use","id":"a","name":"look","input":{}}]}`)
			k.append(40, `{"role":"user","content":[{"type":"tool_result","tool_use_id":"a","content":"Found."}]}`)
			k.addSteps(10)
			k.apply(state.EncodeRaiseRules(nil, state.RulesTally))
			k.addSteps(10)
			require.Equal(t, stays, slices.Contains(k.seqsAt(0), 2), "%s, begun under version %d", before, rules)
		}
	}
}
