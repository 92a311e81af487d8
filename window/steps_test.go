package window

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// toolStep is one call of the model that has led to tools, or else its final reply.
type toolStep struct {
	id      int
	speaks  bool  // a text comes before its calls
	results []int // the bytes of each; none for a reply
}

func (s toolStep) mark() string { return fmt.Sprintf("<%d>", s.id) }

// each fills a template with the id and the output of each call.
func (s toolStep) each(template string) (list []string) {
	for i, size := range s.results {
		text := strings.ReplaceAll(template, "$id", fmt.Sprintf("c%d_%d", s.id, i))
		list = append(list, strings.ReplaceAll(text, "$output", s.mark()+strings.Repeat("x", size)))
	}
	return list
}

// parts returns the step as parts of a run in a shape.
func (s toolStep) parts(shape string) (list []string) {
	if shape == "responses" {
		list = append(list, fmt.Sprintf(`{"type":"reasoning","id":"rs_%d","summary":[],"encrypted_content":"e30="}`, s.id))
		if s.speaks {
			list = append(list, `{"type":"message","role":"assistant","content":[{"type":"output_text","text":"`+s.mark()+`","annotations":[]}]}`)
		}
		if len(s.results) == 0 {
			return list
		}
		return append(list, s.messages(shape)...)
	}
	if shape != "fastpaca" {
		list = append(list, `{"type":"step-start"}`)
	}
	if s.speaks {
		list = append(list, `{"type":"text","text":"Well, `+s.mark()+` it is."}`)
	}
	switch shape {
	case "fastpaca":
		list = append(list, s.each(`{"type":"tool_call","id":"$id","name":"f","arguments":{}}`)...)
		return append(list, s.each(`{"type":"tool_result","tool_call_id":"$id","content":"$output"}`)...)
	case "ai-sdk-4":
		return append(list, s.each(`{"type":"tool-invocation","toolInvocation":`+
			`{"state":"result","toolCallId":"$id","toolName":"f","args":{},"result":"$output"}}`)...)
	}
	return append(list, s.each(`{"type":"tool-f","toolCallId":"$id","state":"output-available","input":{},"output":"$output"}`)...)
}

var (
	runShapes      = []string{"ai-sdk", "ai-sdk-4", "fastpaca", "responses"}
	separateShapes = []string{"openai", "anthropic", "responses", "gemini", "bedrock", "ai-sdk-model", "ai-sdk"}
)

// messages returns the step as messages of its own in a shape.
func (s toolStep) messages(shape string) []string {
	if len(s.results) == 0 {
		return []string{`{"role":"assistant","content":"` + s.mark() + `"}`}
	}
	all := func(role, field, template string) string {
		return fmt.Sprintf(`{"role":%q,%q:[%s]}`, role, field, strings.Join(s.each(template), ","))
	}
	switch shape {
	case "openai":
		calls := all("assistant", "tool_calls", `{"id":"$id","type":"function","function":{"name":"f","arguments":"{}"}}`)
		return append([]string{calls}, s.each(`{"role":"tool","tool_call_id":"$id","content":"$output"}`)...)
	case "responses":
		calls := s.each(`{"type":"function_call","call_id":"$id","name":"f","arguments":"{}"}`)
		return append(calls, s.each(`{"type":"function_call_output","call_id":"$id","output":"$output"}`)...)
	case "anthropic":
		return []string{
			all("assistant", "content", `{"type":"tool_use","id":"$id","name":"f","input":{}}`),
			all("user", "content", `{"type":"tool_result","tool_use_id":"$id","content":"$output"}`),
		}
	case "gemini":
		return []string{
			all("model", "parts", `{"functionCall":{"id":"$id","name":"f","args":{}}}`),
			all("user", "parts", `{"functionResponse":{"id":"$id","name":"f","response":{"output":"$output"}}}`),
		}
	case "bedrock":
		return []string{
			all("assistant", "content", `{"toolUse":{"toolUseId":"$id","name":"f","input":{}}}`),
			all("user", "content", `{"toolResult":{"toolUseId":"$id","content":[{"text":"$output"}]}}`),
		}
	case "ai-sdk-model":
		return []string{
			all("assistant", "content", `{"type":"tool-call","toolCallId":"$id","toolName":"f","input":{}}`),
			all("tool", "content", `{"type":"tool-result","toolCallId":"$id","toolName":"f","output":{"type":"text","value":"$output"}}`),
		}
	}
	return []string{runOf(s.parts(shape))}
}

func runOf(parts []string) string {
	return `{"id":"run","role":"assistant","parts":[` + strings.Join(parts, ",") + `]}`
}

// byBytes counts four bytes as a token, and one more for each part.
type byBytes struct{}

func (byBytes) PartTokens(m *message.Message, part int) int {
	return 1 + m.Tokens(part, func(text []byte) int { return len(text) / 4 }, message.DefaultMediaTokens)
}

func tokensOfParts(t *testing.T, parts []string) (tokens uint32) {
	var m message.Message
	require.NoError(t, m.Read([]byte(runOf(parts))))
	for i := range m.Parts {
		tokens += uint32(byBytes{}.PartTokens(&m, i))
	}
	return tokens
}

var stepMark = regexp.MustCompile(`<\d+>`)

// received is what a model gets of a conversation.
type received struct {
	Marks        []string
	Used, Needed uint64
}

// receive reads a window in a format, and checks that its provider accepts it.
func (k *talk) receive(format string, r Request) (received, string) {
	r.Count, r.Render.Format = byBytes{}, format
	var w Window
	err := w.Build(k.view(), k.history(new(int)), &r)
	if _, tooSmall := err.(*BudgetError); !tooSmall {
		require.NoError(k.t, err)
	}
	var counted uint64
	w.Each(func(json []byte) { counted += uint64(tokensIn(k.t, string(json))) })
	body := response(&w)
	counted += uint64(strings.Count(body, message.ReplyOmitted)) * message.ReplyStandInTokens
	require.Equal(k.t, w.Used(), counted, "token_count of the messages")
	require.NoError(k.t, convtest.Ready(format, body), body)
	return received{slices.Compact(stepMark.FindAllString(body, -1)), w.Used(), w.selected.Needed}, body
}

// TestRunsAreCutAsSeparateSteps stores one conversation twice: with a growing message for each run,
// and with messages for each step, for which TestContract holds. A step has the same tokens in
// both. Before each model call, both windows must have the same steps.
func TestRunsAreCutAsSeparateSteps(t *testing.T) {
	const budget = 1000
	policies := append(contractPolicies()[:5], budgetPolicy(state.Retention{First: 1}), state.Policy{Strategy: state.LastN, Limit: 10_000})
	inside := 0
	for seed := range seeds(28) {
		rng := rand.New(rand.NewPCG(seed, 77))
		runShape, shape := runShapes[seed%4], separateShapes[seed%7]
		format := separateShapes[rng.IntN(len(separateShapes))]
		put := settings(budget, policies[rng.IntN(len(policies))])
		runs, separate := newTalk(t, put), newTalk(t, put)
		var parts []string // of the newest run
		asked, question := false, 0
		for id := range 50 {
			step := toolStep{id: id, speaks: rng.IntN(3) == 0}
			// Only the last run is steered, since an old one leaves with all its steering at once.
			steerable := runShape == "ai-sdk" && id >= 30
			switch {
			case asked && steerable && len(parts) > 0 && rng.IntN(6) == 0:
				steering := []string{`{"type":"steering-message","id":"s","parts":[{"type":"text","text":"` + step.mark() + `"}]}`}
				parts, question = runs.growRun(parts, steering), id
				separate.append(tokensOfParts(t, steering), `{"role":"user","content":"`+step.mark()+`"}`)
			case !asked || !steerable && rng.IntN(15) == 0: // the user may stop a run
				tokens := uint32(anySize(rng, budget, 0.05))
				for _, k := range []*talk{runs, separate} {
					k.append(tokens, `{"role":"user","content":"`+step.mark()+`"}`)
				}
				parts, asked, question = nil, true, id
			case !steerable && rng.IntN(8) == 0:
				step.speaks, asked = true, false
			default:
				for range 1 + rng.IntN(2) {
					step.results = append(step.results, 4*int(anySize(rng, budget, 0.1)))
				}
			}
			if id != question {
				parts = runs.growRun(parts, step.parts(runShape))
				separate.appendShared(tokensOfParts(t, step.parts(runShape)), step.messages(shape))
			}
			if !asked {
				continue
			}
			what := fmt.Sprintf("seed %d, step %d, %s and %s as %s, %+v", seed, id, runShape, shape, format, put.Policy)
			for _, r := range []Request{{}, {Budget: 50 + rng.Uint64N(2*budget)}} {
				want, wantBody := separate.receive(format, r)
				got, gotBody := runs.receive(format, r)
				if steerable { // no note can stand inside a run
					inRun := strings.Count(wantBody, message.ReplyOmitted) - strings.Count(gotBody, message.ReplyOmitted)
					want.Used -= uint64(max(inRun, 0)) * message.ReplyStandInTokens
				}
				require.Equal(t, want, got, "%s, budget %d", what, r.Budget)
				require.Subset(t, got.Marks, []string{toolStep{id: question}.mark(), step.mark()}, what)
				require.LessOrEqual(t, got.Used, max(cmp.Or(r.Budget, budget), got.Needed), what)
				if id > question && !slices.Contains(got.Marks, toolStep{id: question + 1}.mark()) {
					inside++
				}
			}
			if id%10 == 9 && put.Policy.First == 0 { // a policy keeps even a pin that does not fit
				want, _ := separate.receive(format, Request{})
				got, _ := runs.receive(format, Request{Whole: true})
				require.Subset(t, got.Marks, want.Marks, "%s: all that the policy leaves, beside %v", what, want.Marks)
			}
		}
	}
	require.Greater(t, inside, 4*int(seeds(28)), "cuts inside the newest run")
}

// growRun stores the newest run again with further parts, and returns all of them.
func (k *talk) growRun(parts, more []string) []string {
	all := slices.Concat(parts, more)
	if len(parts) == 0 {
		k.append(tokensOfParts(k.t, all), runOf(all))
		return all
	}
	v := k.view()
	e := state.Edit{AppendHeader: state.AppendHeader{ID: talkID}, Seen: v.Version, Replaces: []uint64{v.Last}}
	cmd := state.AppendMessage(state.BeginEdit(nil, &e), k.message(runOf(all), tokensOfParts(k.t, all)))
	require.Equal(k.t, state.CodeOK, k.apply(AppendGoneTokens(cmd, v, e.Gone(v), k.history(new(int)))).Code)
	return all
}

// appendShared appends messages that have so many tokens together.
func (k *talk) appendShared(tokens uint32, msgs []string) {
	for i, m := range msgs {
		k.append((tokens+uint32(i))/uint32(len(msgs)), m)
	}
}

// loopOf returns the parts of the steps 1 to n, whose results have so many bytes.
func loopOf(n, size int) (parts []string) {
	for id := range n {
		parts = append(parts, toolStep{id: id + 1, results: []int{size}}.parts("ai-sdk")...)
	}
	return parts
}

func TestCutInsideARun(t *testing.T) {
	const (
		start    = `{"type":"step-start"}`
		open     = `{"type":"tool-f","toolCallId":"OPEN","state":"input-available","input":{}}`
		thinking = `{"type":"reasoning","text":"THOUGHT","providerMetadata":{"anthropic":{"signature":"c2ln"}}}`
		steering = `{"type":"steering-message","id":"s","parts":[{"type":"text","text":"EUROS"}]}`
		reply    = `{"type":"text","text":"DONE"}`
		goOn     = `{"role":"user","content":"continue"}`
	)
	loop := loopOf(30, 400)
	for _, c := range []struct {
		name       string
		settings   state.Retention
		parts      []string
		after      []string
		render     message.Options
		has, lacks string
	}{
		{name: "stopped at its limit", parts: loop, after: []string{goOn}, has: "<29> <30>", lacks: "<1>"},
		{name: "stopped in a call", parts: slices.Concat(loop, []string{start, open}), after: []string{goOn}, has: "<29> <30>", lacks: "<1> OPEN"},
		{name: "stopped in a parallel call", parts: slices.Concat(loop, []string{open}), after: []string{goOn}, has: "<30>", lacks: "<1> OPEN"},
		{name: "an abandoned call is cut", parts: slices.Concat([]string{start, open}, loop), after: []string{goOn}, has: "<27> <28> <29> <30>", lacks: "<1> OPEN"},
		{name: "the user has just steered it", parts: slices.Concat(loop, []string{steering}), has: "EUROS <30>", lacks: "<1>"},
		{
			name: "steered, and stopped in a call", parts: slices.Concat(loop[:6], []string{steering}, loop[6:], []string{open}),
			after: []string{goOn}, render: message.Options{Format: "openai"}, has: "EUROS <30>", lacks: "<1> <4> OPEN",
		},
		{
			name: "only steering and reply fit", parts: slices.Concat([]string{steering}, loopOf(3, 40_000), []string{start, reply}),
			after: []string{goOn}, has: "EUROS DONE", lacks: "<3>",
		},
		{name: "a call is running", parts: slices.Concat(loop, []string{start, open}), has: "<30> OPEN", lacks: "<1>"},
		{name: "a mark ends it", parts: slices.Concat(loop, []string{start}), has: "<30>", lacks: "<1>"},
		{name: "it has megabytes", parts: loopOf(3, 400_000), after: []string{goOn}, has: "continue", lacks: "<3>"},
		{name: "results are shortened", settings: state.Retention{MaxResult: 40}, parts: loopOf(40, 400), has: "<35> <39> <40> omitted", lacks: "<1>"},
		{name: "results are cleared", settings: state.Retention{Results: 1}, parts: loopOf(80, 400), has: "c70_0 c75_0 <80> removed", lacks: "c1_0 <70>"},
		{
			name: "the first step stays for its thinking", parts: slices.Concat([]string{thinking}, loop),
			render: message.Options{Format: "anthropic", KeepThinking: true}, has: "THOUGHT <1> <30>", lacks: "<2>",
		},
		{
			name: "thinking after the cut is stale", parts: slices.Insert(slices.Clone(loop), len(loop)-7, thinking),
			render: message.Options{Format: "anthropic"}, has: "<27> <30>", lacks: "<1> THOUGHT",
		},
	} {
		for _, rules := range []uint32{state.RulesKeep, state.NewestRules} {
			t.Run(fmt.Sprintf("%s, version %d", c.name, rules), func(t *testing.T) {
				k := newTalkAt(t, rules, settings(1000, budgetPolicy(c.settings)))
				k.append(5, `{"role":"user","content":"EARLIER"}`, `{"role":"assistant","content":"Noted."}`, `{"role":"user","content":"TASK"}`)
				k.growRun(nil, c.parts)
				for _, m := range c.after {
					k.append(5, m)
				}
				w := buildAs(t, k.view(), k.history(new(int)), 0, c.render)
				body := response(w)
				require.True(t, json.Valid([]byte(body)))
				require.LessOrEqual(t, w.Used(), uint64(1000))
				for word := range strings.FieldsSeq("EARLIER TASK " + c.has) {
					require.Contains(t, body, word)
				}
				for word := range strings.FieldsSeq(c.lacks) {
					require.NotContains(t, body, word)
				}
				if w.LeftOut() == 0 {
					require.Contains(t, string(w.AppendLeftOut(nil)), `"shortened":[{"seq":4,"reason":"budget"}]`)
				}
				k.requireSameWindows(k.from(k.view().LiveFrom), "a replica without the memo", 0, 500, state.Whole)
			})
		}
	}
}

// TestRunAfterAVeryLongChat has more messages than a selection copies to cut inside a run.
func TestRunAfterAVeryLongChat(t *testing.T) {
	k := newTalk(t, settings(1000, state.Policy{Strategy: state.Manual, Retention: state.Retention{First: 1}}))
	batch := slices.Repeat([]string{`{"role":"user","content":"Go on."}`, `{"role":"assistant","content":"Done."}`}, 500)
	for i := range 14 {
		k.append(10, batch...)
		if i == 2 {
			k.append(5, `{"type":"compaction","encrypted_content":"e30="}`)
		}
	}
	k.append(10, batch[0])
	k.growRun(nil, loopOf(30, 400))
	require.Equal(t, []int{1, 3001, 13998, 13999, 14000, 14001, 14002, 14003}, k.seqsAt(0))
	seqs := convtest.Seqs(k.windowWithNotes().texts())
	require.Equal(t, []int{1, 3001, 13956, 13958}, seqs[:4])
	const questions = (13998 - 13956) / 2
	require.Equal(t, []int{13998, 13999, 14000, 14001, 14002, 14003}, seqs[2+questions:], "the last exchanges and the run")
	require.False(t, k.window(0).OverBudget)
}

// TestRunBeforeRemovedMessages has places without a message on both sides of a run.
func TestRunBeforeRemovedMessages(t *testing.T) {
	const question = `{"role":"user","content":"Go on."}`
	k := &editor{talk: newTalk(t, settings(1000, budgetPolicy(state.Retention{})))}
	k.append(10, question, question)
	k.growRun(nil, loopOf(30, 400))
	k.append(10, question, question, question)
	k.edit(state.Edit{Removed: []uint64{2, 4, 5}})
	require.Equal(t, []int{1, 3, 6}, k.seqsAt(0))
	k.purge(6)
	require.Equal(t, []int{1, 3}, k.seqsAt(0))
	require.False(t, k.window(0).OverBudget)
	k.purge(3)
	require.Equal(t, []int{1}, k.seqsAt(0))
}

func TestReplyBesideItsCallsStays(t *testing.T) {
	k := newTalk(t, settings(100, budgetPolicy(state.Retention{})))
	k.append(500, `{"role":"user","content":"A paste."}`)
	k.append(20, `{"role":"assistant","content":"Order it?","toolInvocations":[{"state":"result","toolCallId":"c","toolName":"f","args":{},"result":7}]}`)
	k.append(10, `{"role":"user","content":"Yes."}`)
	require.Equal(t, []int{2, 3}, k.seqsAt(0))
}

func TestOldRunKeepsItsSteering(t *testing.T) {
	for end, want := range map[string]string{`{"type":"text","text":"DONE"}`: "TASK.*EUROS.*DONE", `{"type":"step-start"}`: "TASK.*EUROS"} {
		k := newTalk(t, settings(1000, budgetPolicy(state.Retention{})))
		k.append(5, `{"role":"user","content":"TASK"}`)
		steered := slices.Insert(loopOf(3, 400), 2, `{"type":"steering-message","id":"s","parts":[{"type":"text","text":"EUROS"}]}`)
		k.growRun(nil, append(steered, end))
		k.append(5, `{"role":"user","content":"Next."}`)
		for i := range 30 {
			k.addStep(fmt.Sprint("d", i), 200)
		}
		got, body := k.receive("anthropic", Request{})
		require.Empty(t, got.Marks)
		require.Regexp(t, want, body)
	}
}

func TestCutInsideARunWithACompaction(t *testing.T) {
	const block = `{"type":"text","text":"SUMMARY","providerMetadata":{"anthropic":{"type":"compaction"}}}`
	k := newTalk(t, settings(1000, budgetPolicy(state.Retention{})))
	k.append(5, `{"role":"user","content":"TASK"}`)
	k.growRun(nil, slices.Insert(loopOf(30, 400), 7, block))
	for range 2 {
		for _, format := range []string{"anthropic", "ai-sdk", "openai"} {
			got, body := k.receive(format, Request{})
			require.LessOrEqual(t, got.Used, uint64(1000))
			require.Regexp(t, "SUMMARY.*<29>.*<30>", body)
			require.NotRegexp(t, "TASK|<[1-9]>", body)
		}
		k.append(5, `{"role":"user","content":"continue"}`)
	}
}

func TestCutAmongToolInvocations(t *testing.T) {
	var calls []string
	for id := range 30 {
		call := fmt.Sprintf(`{"state":"result","step":%d,"toolCallId":"$id","toolName":"f","args":{},"result":"$output"}`, id)
		calls = append(calls, toolStep{id: id, results: []int{200, 200}}.each(call)...)
	}
	k := newTalk(t, settings(1000, budgetPolicy(state.Retention{})))
	k.append(5, `{"role":"user","content":"TASK"}`)
	k.append(4500, `{"role":"assistant","toolInvocations":[`+strings.Join(calls, ",")+`],"content":"[REPLY]`+strings.Repeat("x", 1600)+`"}`)
	for range 2 {
		got, body := k.receive("anthropic", Request{})
		require.LessOrEqual(t, got.Used, uint64(1000))
		require.Greater(t, got.Used, uint64(strings.Count(body, "xxxx")), "the text counts too")
		require.Regexp(t, "TASK.*REPLY.*<29>", body)
		require.Equal(t, strings.Count(body, `_0"`), strings.Count(body, `_1"`), "parallel calls stay together")
		k.append(5, `{"role":"user","content":"continue"}`)
	}
}
