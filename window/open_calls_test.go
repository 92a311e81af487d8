package window

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// withOpenCalls returns the messages of a read that keeps open calls, and checks that the provider accepts them.
func (k *talk) withOpenCalls(format string, budget uint64) (messages string, w *Window) {
	w = new(Window)
	require.NoError(k.t, w.Build(k.view(), k.history(new(int)), &Request{Budget: budget, KeepOpenCalls: true, Render: message.Options{Format: format}}))
	body := response(w)
	if format != "" {
		require.NoError(k.t, convtest.Ready(format, body), "%s: %s", format, body)
	}
	messages, _, _ = strings.Cut(body, `,"used_tokens"`)
	return messages, w
}

func TestOpenCallsStay(t *testing.T) {
	const (
		ran, notRun, dropped = message.MayHaveRun, message.NeverApproved, ""

		question = `{"role":"user","content":"Did it work?"}`
		chat     = `{"role":"assistant","tool_calls":[{"id":"c","type":"function","function":{"name":"f","arguments":"{\"order\":\"K47\"}"}}]}`
		item     = `{"type":"function_call","id":"fc_1","call_id":"c","name":"f","arguments":"{\"order\":\"K47\"}"}`
		thought  = `{"type":"reasoning","id":"rs_1","summary":[],"encrypted_content":"e30="}`
		request  = `{"role":"assistant","content":[{"type":"tool-call","toolCallId":"c","toolName":"f","input":{"order":"K47"}},` +
			`{"type":"tool-approval-request","approvalId":"p","toolCallId":"c"}]}`
		claude = `{"role":"assistant","content":[{"type":"tool_use","id":"c","name":"f","input":{"order":"K47"}},{"type":"tool_use","id":"d","name":"g","input":{}}]}`
		second = `{"role":"user","content":[{"type":"tool_result","tool_use_id":"d","content":"ok"}]}`
	)
	ui := func(state string) []string {
		return []string{runOf(append(loopOf(1, 1), `{"type":"step-start"}`, `{"type":"tool-f","toolCallId":"c","input":{"order":"K47"},"state":`+state+`}`))}
	}
	for name, c := range map[string]struct {
		want string
		step []string
	}{
		"chat":               {ran, []string{chat}},
		"stored twice":       {ran, []string{chat, chat}},
		"item":               {ran, []string{thought, item}},
		"item stored twice":  {ran, []string{item, item}},
		"reasoning after it": {ran, []string{item, thought}},
		"agents":             {ran, []string{`{"type":"function_call","callId":"c","name":"f","arguments":"{\"order\":\"K47\"}"}`}},
		"custom tool":        {ran, []string{`{"type":"custom_tool_call","call_id":"c","name":"f","input":"K47"}`}},
		"mcp":                {notRun, []string{`{"type":"mcp_approval_request","id":"c","server_label":"s","name":"f","arguments":"{\"order\":\"K47\"}"}`}},
		"parallel":           {ran, []string{claude, second}},
		"late sibling":       {ran, []string{claude, question, second}},
		"langchain":          {ran, []string{`{"type":"ai","content":"","tool_calls":[{"id":"c","name":"f","args":{"order":"K47"}}]}`}},
		"bedrock":            {ran, []string{`{"role":"assistant","content":[{"toolUse":{"toolUseId":"c","name":"f","input":{"order":"K47"}}}]}`}},
		"no ids": {ran, []string{
			`{"role":"model","parts":[{"functionCall":{"name":"f","args":{"order":"K47"}}},{"functionCall":{"name":"g","args":{}}}]}`,
			`{"role":"user","parts":[{"functionResponse":{"name":"g","response":{}}}]}`,
		}},
		"requested":    {notRun, []string{request}},
		"approved":     {ran, []string{request, `{"role":"tool","content":[{"type":"tool-approval-response","approvalId":"p","approved":true}]}`}},
		"ui":           {ran, ui(`"input-available"`)},
		"ui requested": {notRun, ui(`"approval-requested","approval":{"id":"p"}`)},
		"ui approved":  {ran, ui(`"approval-responded","approval":{"id":"p","approved":true}`)},
		"ui streaming": {dropped, ui(`"input-streaming"`)},
		"hosted":       {dropped, []string{`{"role":"assistant","content":[{"type":"server_tool_use","id":"c","name":"web_search","input":{"query":"K47"}}]}`}},
		"computer":     {dropped, []string{`{"type":"computer_call","call_id":"c","action":{"type":"type","text":"K47"}}`}},
	} {
		t.Run(name, func(t *testing.T) {
			k := newTalk(t, settings(1000, budgetPolicy(state.Retention{})))
			k.append(10, slices.Concat([]string{question}, c.step, []string{question})...)
			for _, format := range append(message.Formats(), "") {
				got, w := k.withOpenCalls(format, 0)
				plain := response(buildAs(t, k.view(), nil, 0, message.Options{Format: format}))
				require.NotContains(t, plain, "K47")
				if c.want == dropped {
					require.Contains(t, plain, got)
					continue
				}
				require.Equal(t, 1, strings.Count(got, "K47"), got)
				require.Regexp(t, `"open_calls":\[{"seq":[23],("id":"c",)?"result":"\Q`+c.want+`\E"}]`, string(w.AppendFacts(nil)))
				require.Equal(t, min(len(format), 1), strings.Count(got, c.want), got)
			}
		})
	}
}

func TestStandInHasTheTypeOfItsCall(t *testing.T) {
	for _, c := range []struct{ format, call, result string }{
		{"openai", `{"role":"assistant","function_call":{"name":"f","arguments":"{}"}}`, `{"role":"function","name":"f","content":"(No`},
		{"responses", `{"type":"shell_call","call_id":"c","action":{}}`, `{"type":"shell_call_output","call_id":"c","output":[{"stdout":"","stderr":"(No`},
		{"responses", `{"type":"apply_patch_call","call_id":"c"}`, `{"type":"apply_patch_call_output","call_id":"c","status":"failed","output":"(No`},
		{"ai-sdk", runOf([]string{`{"type":"tool-f","toolCallId":"c","state":"input-available","input":{}}`}), `"input":{},"state":"output-error","errorText":"(No`},
	} {
		k := newTalk(t, settings(1000, budgetPolicy(state.Retention{})))
		k.append(10, asQuestion.json(1), c.call, asQuestion.json(3))
		var w Window
		require.NoError(t, w.Build(k.view(), nil, &Request{KeepOpenCalls: true, Render: message.Options{Format: c.format}}))
		require.Contains(t, response(&w), c.result)
	}
}

func TestRunningCallGetsNoStandIn(t *testing.T) {
	k := newTalk(t, settings(1000, budgetPolicy(state.Retention{})))
	k.append(10, asQuestion.json(1), asCall.json(2))
	_, w := k.withOpenCalls("", 0)
	require.NotContains(t, response(w), "open_calls")
}

// Conversations of every shape lose some of their results.
func TestOpenCallsInAnyConversation(t *testing.T) {
	kept := 0
	for seed := range seeds(32) {
		rng := rand.New(rand.NewPCG(seed, 91))
		k := newTalk(t, settings(100_000, budgetPolicy(state.Retention{})))
		shapes := convtest.Shapes()
		for _, text := range convtest.New(rng, shapes[int(seed)%len(shapes)], 8) {
			var m message.Message
			require.NoError(t, m.Read([]byte(text)))
			if !m.Has(message.KindResult) || rng.IntN(2) == 0 {
				k.append(10, text)
			}
		}
		k.append(10, asQuestion.json(0))
		for _, format := range message.Formats() {
			budget := 50 + rng.Uint64N(600)
			got, w := k.withOpenCalls(format, budget)
			require.LessOrEqual(t, w.Used(), budget, "seed %d", seed)
			listed := strings.Count(string(w.AppendFacts(nil)), message.MayHaveRun)
			require.Equal(t, listed, strings.Count(got, message.MayHaveRun), "seed %d, %s: %s", seed, format, got)
			kept += listed
		}
	}
	require.Greater(t, kept, int(seeds(32)))
}

func TestThinkingStaysValidAmongOpenCalls(t *testing.T) {
	for seed := range seeds(12) {
		k := &editor{rng: rand.New(rand.NewPCG(seed, 92)), talk: newTalk(t, settings(1000, budgetPolicy(state.Retention{})))}
		a := newAgent(k, 0, fmt.Sprint("seed ", seed))
		a.keepOpenCalls = true
		for task := range 24 {
			a.work(task, 6, 30, nil)
			if k.rng.IntN(2) == 0 {
				a.add(30, asQuestion.json(0))
				a.reply(30, fmt.Sprintf(`{"type":"tool_use","id":"open%d","name":"look","input":{}}`, task))
			}
		}
		require.Greater(t, a.sent, 24)
	}
}
