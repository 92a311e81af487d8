package window

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// keepsQuestion reports whether a question stays beside a summary of it and of all messages after it.
func keepsQuestion(t *testing.T, rules uint32, after ...string) bool {
	k := newTalkAt(t, rules, settings(1000, budgetPolicy(state.Retention{})))
	k.append(10, asQuestion.json(0))
	k.append(10, after...)
	k.reload()
	k.storeSummary(k.view().Last, 10)
	k.same()
	return slices.Contains(k.seqsAt(0), 1)
}

// TestSummaryKeepsAQuestionUntilItsFinalReply has steps of every shape, also before messages that
// are no reply.
func TestSummaryKeepsAQuestionUntilItsFinalReply(t *testing.T) {
	first, second := toolStep{id: 1, results: []int{5}}, toolStep{id: 2, speaks: true, results: []int{5, 5}}
	reply := toolStep{id: 3, speaks: true}
	var running, finished [][]string
	for _, shape := range separateShapes {
		running = append(running, second.messages(shape))
		finished = append(finished, append(second.messages(shape), reply.messages(shape)...))
	}
	for _, shape := range runShapes {
		steps := append(first.parts(shape), second.parts(shape)...)
		running = append(running, []string{runOf(steps)})
		finished = append(finished, []string{runOf(append(steps, reply.parts(shape)...))})
	}
	const invocations = `"toolInvocations":[{"state":"result","toolCallId":"c","toolName":"f","args":{},"result":"7"}]}`
	finished = append(finished, []string{`{"role":"assistant","content":"Done.",` + invocations})
	running = append(running, []string{`{"role":"assistant","content":"",` + invocations})
	running = append(running, []string{runOf([]string{
		`{"type":"tool-f","toolCallId":"c","state":"approval-requested","input":{}}`, `{"type":"text","text":"May I?"}`,
	})})

	system, placeholder := asSystem.json(0), runOf([]string{`{"type":"step-start"}`})
	for _, last := range [][]string{nil, {system}, {placeholder}, {system, placeholder}} {
		for _, msgs := range running {
			require.True(t, keepsQuestion(t, state.NewestRules, slices.Concat(msgs, last)...), "%v %v", msgs, last)
		}
		for _, msgs := range finished {
			require.False(t, keepsQuestion(t, state.NewestRules, slices.Concat(msgs, last)...), "%v %v", msgs, last)
		}
	}
}

func TestVersion6TellsAFinalReplyByItsFlags(t *testing.T) {
	step := toolStep{id: 1, results: []int{5}}
	require.False(t, keepsQuestion(t, state.RulesForks, step.messages("ai-sdk")...))
	require.False(t, keepsQuestion(t, state.RulesForks, append(step.messages("openai"), asSystem.json(0))...))
}

// A chat may rest after any message, so a window of short messages must not be left above its trigger.
func TestSummariesEndNeedsCompaction(t *testing.T) {
	policy := budgetPolicy(state.Retention{})
	policy.Summarize = true
	const budget = 1000
	// With both a longer prompt and a longer summary, only the newest exchanges would be left to summarize.
	for _, c := range []struct{ system, summary uint64 }{{1, 50}, {1, 300}, {100, 175}, {100, 300}, {200, 50}, {200, 175}} {
		k := newTalk(t, settings(budget, policy))
		k.append(uint32(c.system), asSystem.json(0))
		rng := rand.New(rand.NewPCG(c.system, c.summary))
		for turn := range 100 {
			k.append(5+rng.Uint32N(20), asQuestion.json(0))
			k.append(5+rng.Uint32N(60), asReply.json(0))
			for through := k.plan(budget); through > 0; through = k.plan(budget) {
				k.storeSummary(through, c.summary)
			}
			got := k.window(0)
			require.False(t, got.Needs, "%+v, turn %d: %d tokens", c, turn, got.Used)
		}
	}
}
