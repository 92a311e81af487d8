package window

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

func TestSteeringStaysAsAQuestionDoes(t *testing.T) {
	const steering = `{"type":"steering-message","id":"s","parts":[{"type":"text","text":"EUROS"}]}`
	for name, parts := range map[string][]string{
		"before a step":       append([]string{steering}, loopOf(1, 400)...),
		"before a large step": append([]string{steering}, loopOf(1, 5000)...),
		"after a step":        append(loopOf(1, 400), steering),
		"before a long text":  {steering, `{"type":"step-start"}`, `{"type":"text","text":"` + strings.Repeat("x", 2000) + `"}`},
		"alone":               {steering},
	} {
		t.Run(name, func(t *testing.T) {
			k := newTalk(t, settings(1000, budgetPolicy(state.Retention{})))
			k.append(5, `{"role":"user","content":"TASK"}`)
			k.append(100, runOf(toolStep{id: 1000, results: []int{400}}.parts("ai-sdk")))
			k.append(tokensOfParts(t, parts), runOf(parts))
			for id := 2; id < 700; id++ { // beyond the messages that a replica keeps in memory
				if id == 650 {
					k.append(5, `{"role":"assistant","content":"Done."}`, `{"role":"user","content":"Next."}`)
				}
				k.append(100, runOf(toolStep{id: id, results: []int{400}}.parts("ai-sdk")))
				if id > 25 && id%97 > 0 {
					continue
				}
				for _, format := range []string{"ai-sdk", "anthropic"} {
					w := buildAs(t, k.view(), k.history(new(int)), 0, message.Options{Format: format})
					require.Regexp(t, fmt.Sprintf("TASK.*EUROS.*<%d>", id), response(w))
					require.LessOrEqual(t, w.Used(), uint64(1000))
				}
				k.requireSameWindows(k.from(k.view().LiveFrom), "a replica without the memo", 0, 500, state.Whole)
			}
		})
	}
}

func TestRunningToolIsNotAbandonedUntilTheNextQuestion(t *testing.T) {
	started := []string{
		`{"type":"step-start","runningToolResults":[{"type":"tool-result","toolCallId":"b","toolName":"build","output":{"type":"text","value":"Started."}}]}`,
		`{"type":"tool-build","toolCallId":"b","state":"input-available","input":{}}`,
	}
	k := newTalk(t, settings(1000, budgetPolicy(state.Retention{})))
	k.append(5, `{"role":"user","content":"TASK"}`, runOf(started), runOf(loopOf(1, 10)))
	for _, keeps := range []bool{false, true} {
		for format, want := range map[string]string{"": started[1], "ai-sdk": started[1], "anthropic": "still running", "responses": "still running"} {
			var w Window
			require.NoError(t, w.Build(k.view(), nil, &Request{KeepOpenCalls: keeps, Render: message.Options{Format: format}}))
			require.Contains(t, response(&w), want, format)
			require.NotRegexp(t, "open_calls|may have run", response(&w), format)
		}
	}
	k.append(5, `{"role":"user","content":"Hello?"}`)
	for _, format := range []string{"ai-sdk", "anthropic"} {
		got, _ := k.withOpenCalls(format, 0)
		require.Contains(t, got, message.MayHaveRun)
	}
}
