package window

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// toolAdditions are messages that add the tool "added_" and a name, by format.
var toolAdditions = map[string]string{
	"responses": `{"type":"additional_tools","role":"developer","tools":[{"type":"function","name":"added_%s"}]}`,
	"anthropic": `{"role":"system","content":[{"type":"tool_addition","tool":{"type":"tool_reference","name":"added_%s"}}]}`,
}

var addedTool = regexp.MustCompile(`added_(\w+)`)

// addedTools returns the names of the tools that the messages of a window add.
func (k *talk) addedTools(format string, ceiling uint64) (names string, a answer) {
	k.t.Helper()
	body, a := k.rendered(format, ceiling, false)
	require.NoError(k.t, convtest.Ready(format, body), body)
	var all []string
	for _, found := range addedTool.FindAllStringSubmatch(body, -1) {
		all = append(all, found[1])
	}
	return strings.Join(all, " "), a
}

func (k *talk) addStep(id string, resultTokens uint32) {
	k.append(10, `{"role":"assistant","content":[{"type":"tool_use","id":"`+id+`","name":"look","input":{}}]}`)
	k.append(resultTokens, `{"role":"user","content":[{"type":"tool_result","tool_use_id":"`+id+`","content":"17"}]}`)
}

func TestAddedToolsOutliveTheLimit(t *testing.T) {
	for format, addition := range toolAdditions {
		for _, strategy := range []state.Strategy{state.LastN, state.SkipParts} {
			for _, limit := range []uint32{3, 4, 40} { // at 40 the budget cuts first
				policy := state.Policy{Strategy: strategy, Limit: limit, SkipKinds: state.DefaultSkipKinds()}
				k := &editor{talk: newTalk(t, settings(150, policy))}
				requireTools := func(want string) {
					t.Helper()
					for _, ceiling := range []uint64{0, 70, state.Whole} {
						got, _ := k.addedTools(format, ceiling)
						require.Equal(t, want, got, "%s, %s %d, ceiling %d, %d messages", format, strategy, limit, ceiling, len(k.msgs))
					}
				}
				k.append(10, `{"role":"system","content":"Be brief."}`)
				for _, name := range []string{"a", "b"} {
					k.append(10, `{"role":"user","content":"Order it."}`)
					k.append(10, fmt.Sprintf(addition, name))
					k.append(10, `{"role":"assistant","content":"Now I can."}`)
				}
				for i := range 20 {
					k.append(10, `{"role":"user","content":"Go on."}`)
					requireTools("a b")
					if i%3 == 0 {
						k.addStep(fmt.Sprint("c", i), 10)
						requireTools("a b")
					}
					k.append(10, `{"role":"assistant","content":"Done."}`)
				}
				k.purge(3)
				requireTools("b")
			}
		}
	}
}

// TestAddedToolsOutliveALargeStep has one tool among the first system messages, one in a summary
// and one after it.
func TestAddedToolsOutliveALargeStep(t *testing.T) {
	for format, addition := range toolAdditions {
		k := newTalk(t, settings(1000, budgetPolicy(state.Retention{First: 1})))
		k.append(50, `{"role":"system","content":"Be brief."}`, fmt.Sprintf(addition, "a"))
		k.append(10, `{"role":"user","content":"Order it."}`, `{"role":"assistant","content":"I cannot."}`)
		require.Equal(t, state.CodeOK, k.summarize(4, toldSummary, fmt.Sprintf(addition, "b")).Code)
		k.append(10, `{"role":"user","content":"Try this."}`)
		k.append(300, fmt.Sprintf(addition, "c"))
		k.append(10, `{"role":"assistant","content":"Now I can."}`, `{"role":"user","content":"Go on."}`)
		k.addStep("large", 800)

		const needed = 2*50 + 10 + 300 + 10 + 10 + 800
		names, a := k.addedTools(format, 0)
		require.Equal(t, "a b c", names, format)
		require.True(t, a.OverBudget, format)
		for ceiling := uint64(800); ceiling < 1400; ceiling += 10 {
			names, a := k.addedTools(format, ceiling)
			require.Equal(t, "a b c", names, "%s at %d", format, ceiling)
			require.LessOrEqual(t, a.Used, max(ceiling, needed), "%s at %d", format, ceiling)
			require.Equal(t, ceiling < needed, a.OverBudget, "%s at %d", format, ceiling)
		}

		_, a = k.addedTools("openai", 0)
		require.False(t, a.OverBudget, "this format would not send them")
	}
}

// TestHugeToolsDoNotBlockAContext: tools that could never fit the budget are cut like any message.
func TestHugeToolsDoNotBlockAContext(t *testing.T) {
	k := newTalk(t, settings(1000, budgetPolicy(state.Retention{})))
	k.append(10, `{"role":"user","content":"Order it."}`)
	k.append(1001, fmt.Sprintf(toolAdditions["responses"], "a"))
	k.append(10, `{"role":"assistant","content":"Now I can."}`, `{"role":"user","content":"Go on."}`)
	names, a := k.addedTools("responses", 0)
	require.Empty(t, names)
	require.False(t, a.OverBudget)
}

// TestAddedToolsStayInMemory: a replica that keeps as few messages as it may serves them too.
func TestAddedToolsStayInMemory(t *testing.T) {
	k := newTalk(t, settings(150, state.Policy{Strategy: state.LastN, Limit: 4}))
	k.addExchanges(3)
	k.append(10, fmt.Sprintf(toolAdditions["anthropic"], "a"))
	for range 20 {
		k.append(10, `{"role":"user","content":"`+strings.Repeat("x", 20_000)+`"}`, `{"role":"assistant","content":"Done."}`)
	}
	spare := k.spare()
	require.Greater(t, spare.First, uint64(1))
	require.Contains(t, response(build(t, spare, k.history(new(int)), 0)), "added_a")
}

func TestSettingsOutliveACut(t *testing.T) {
	k := newTalk(t, settings(150, budgetPolicy(state.Retention{})))
	for _, set := range []string{`"reasoning":{"effort":"low"},"text":{"format":{"type":"text"}}`, `"reasoning":{"effort":"high"}`} {
		k.addExchanges(1)
		k.append(10, `{"type":"configuration_update",`+set+`}`)
	}
	k.addExchanges(20)
	body, _ := k.rendered("responses", 0, false)
	// OpenAI rejects two of these items in a row.
	require.Contains(t, body, `[{"type":"configuration_update","reasoning":{"effort":"high"},"text":{"format":{"type":"text"}}},{"role":"user"`)
}
