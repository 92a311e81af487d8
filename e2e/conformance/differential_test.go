package conformance

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/store/turn/record"
)

// Each generated chat is played twice by a real framework: with its own memory, and with our adapter.
// While everything fits the budget, the provider gets the same requests. The intended differences:
//
//   - A result that exceeds the budget is shortened for the next call, and later windows are cut. A note
//     then stands for a reply whose question stays.
//   - AI SDK: the steps before the newest question, stopped or not, are sent as their text, and not as
//     references to the provider's storage. Their reasoning is left out unless it is encrypted.
//   - A call that never got a result stays, with a note as its result. On their own, the Agents SDKs
//     drop the call, LangChain sends it alone, and the AI SDK fails. So only ours play openCallPlots.
//     TypeScript's Agents SDK also saves no result if a run is stopped after a rejected approval.
//
// langchain.js and claude.js compare the two adapters that have no hook.

var differentialSeeds = flag.Int("differential-seeds", 8, "the chats that TestSameAsOwnMemory generates")

const (
	tightBudget = 2000
	roomyBudget = 100_000
	largeResult = 3000 // words
)

// plot is a chat as a driver plays it. The drivers are in differential/, and ai/differential.js. Their
// argument is a file with a list of plots. Their tools are read, deploy, which needs approval, and
// refund. Each returns "secret", and as many words as its argument says.
type plot struct {
	Chat     string `json:"chat"`
	ModelURL string `json:"model_url"`
	Ours     bool   `json:"ours"`
	Budget   int    `json:"budget"`
	Streams  bool   `json:"streams"`
	// The application's hook hides refund, replaces "secret", and adds a message.
	Hides   bool       `json:"hides"`
	Redacts bool       `json:"redacts"`
	Adds    bool       `json:"adds"`
	Turns   []plotTurn `json:"turns"`
	// Protocol is "chat", "responses" or "messages". By default LangChain uses the first, and the others
	// the second. With "blocks", a model of the driver passes the content of Messages through as the
	// framework's own, in place of a provider's package that is not installed.
	Protocol string `json:"protocol"`
	// OutputVersion is LangChain's layout of a reply.
	OutputVersion string `json:"output_version,omitempty"`
	// Bare uses an Agents session without its run options, and LangChain's single hook.
	Bare bool `json:"bare"`
	// Early has the application redact before the adapter's hook: in an Agents session's input
	// callback, or in an earlier middleware of LangChain.
	Early bool `json:"early"`
	// MayFail has the user go on after a turn that has failed.
	MayFail bool `json:"may_fail"`
	// Shown are the questions and replies that a page has before the first turn, if it sends its own copy.
	Shown []string `json:"shown"`

	model *scriptedModel
}

type plotTurn struct {
	Question string `json:"question"`
	Image    string `json:"image"` // a data URL that goes with the question
	Approves bool   `json:"approves"`
	// Abandons has the user ask the next question instead of answering a request for approval.
	Abandons bool `json:"abandons"`
	// Stops has the user stop the run when GET ModelURL/stalled returns.
	Stops bool `json:"stops"`
	// Awaits is a URL to get before the turn.
	Awaits string `json:"awaits"`
}

func generatePlot(seed int) *plot {
	random := rand.New(rand.NewPCG(uint64(seed), 0))
	oneIn := func(n int) bool { return random.IntN(n) == 0 }
	p := &plot{Budget: roomyBudget, Streams: oneIn(2), Hides: oneIn(2), Redacts: oneIn(2), Adds: oneIn(2)}
	if seed%3 == 0 {
		p.Budget = tightBudget
	}
	const turns = 3
	var replies []scriptedReply
	largeTurn := random.IntN(turns)
	for n := range turns {
		turn := plotTurn{Question: fmt.Sprint("My secret question ", random.IntN(turns)), Approves: !oneIn(3), Stops: n != largeTurn && oneIn(3)}
		p.Turns = append(p.Turns, turn)
		var steps [][]scriptedCall
		for range random.IntN(3) {
			steps = append(steps, [][]scriptedCall{{{"read", 5}}, {{"read", 1}, {"read", 9}}, {{"deploy", 3}}}[random.IntN(3)])
		}
		if n == largeTurn {
			large := scriptedCall{"read", largeResult}
			if turn.Approves && oneIn(2) {
				large.tool = "deploy"
			}
			steps = slices.Insert(steps, random.IntN(len(steps)+1), []scriptedCall{large})
		}
		for _, calls := range steps {
			replies = append(replies, scriptedReply{calls: calls, reasons: oneIn(2), isSilent: oneIn(2)})
		}
		replies = append(replies, scriptedReply{reasons: oneIn(2), stalls: turn.Stops})
	}
	p.model = newScriptedModel(replies)
	return p
}

// plotDriver is a program that plays plots with one framework.
type plotDriver struct {
	name, program, python string
	hasUsage              bool
	losesRejection        bool // if the run is then stopped
}

var plotDrivers = []plotDriver{
	{name: "AI SDK 6", program: "ai/differential.js", hasUsage: true},
	{name: "AI SDK 7", program: "ai7/differential.js", hasUsage: true},
	{name: "Agents TypeScript", program: "differential/agents.js", losesRejection: true},
	{name: "Agents Python", program: "differential/openai_agents.py", python: "newest"},
	{name: "LangChain TypeScript", program: "differential/langchain.js", hasUsage: true},
	{name: "LangChain Python", program: "differential/langchain_agent.py", python: "newest", hasUsage: true},
}

// play runs the plots with the adapters that are installed in dir, and returns the driver's output.
func (d plotDriver) play(t *testing.T, dir, storeURL string, plots []*plot) string {
	t.Helper()
	mux := http.NewServeMux()
	provider := httptest.NewServer(mux)
	defer provider.Close()
	for i, p := range plots {
		// A test that plays again continues its chats.
		p.Chat = fmt.Sprintf("%s-%d", strings.ReplaceAll(t.Name(), "/", "-"), i)
		p.ModelURL = provider.URL + "/" + p.Chat
		mux.Handle("/"+p.Chat+"/", p.model)
	}
	file := filepath.Join(t.TempDir(), "plots.json")
	require.NoError(t, os.WriteFile(file, encode(plots), 0o644))
	return runApplication(t, dir, d.python, storeURL, provider.URL, d.program, file)
}

// forEachDriver installs the adapters, starts a server, and runs a subtest for each driver. It makes t parallel.
func forEachDriver(t *testing.T, test func(t *testing.T, d plotDriver, dir, storeURL string)) {
	t.Helper()
	dir, server := installClient(t), script.NewServer(t)
	aiSeven(t, dir)
	t.Parallel() // not before: the installation writes files that others read
	require.NoError(t, server.Start(nil))
	for _, d := range plotDrivers {
		t.Run(d.name, func(t *testing.T) { test(t, d, dir, server.URL) })
	}
}

func TestSameAsOwnMemory(t *testing.T) {
	forEachDriver(t, func(t *testing.T, d plotDriver, dir, storeURL string) {
		plots := make([]*plot, 2**differentialSeeds)
		for i := range plots {
			plots[i] = generatePlot(i / 2)
			plots[i].Ours = i%2 == 1
		}
		abandoned, wordy := openCallPlots(), longReplyPlots()
		d.play(t, dir, storeURL, slices.Concat(plots, abandoned, wordy))
		for _, p := range abandoned {
			t.Run("open call", func(t *testing.T) { checkOpenCall(t, storeURL, p, strings.HasPrefix(d.name, "AI SDK")) })
		}
		for _, p := range wordy {
			t.Run("omitted reply", func(t *testing.T) { checkOmittedReply(t, storeURL, p) })
		}
		for seed := range *differentialSeeds {
			t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
				own, ours := plots[2*seed], plots[2*seed+1]
				t.Logf("%s\n%v", encode(ours), ours.model.replies)
				compareRequests(t, own, ours, d.losesRejection)
				checkReports(t, storeURL, ours, d.hasUsage)
			})
		}
	})
}

// runApplication runs a program of Node.js, or of this Python environment, with a store and a model.
// It returns the program's output.
func runApplication(t *testing.T, dir, python, storeURL, modelURL string, args ...string) string {
	t.Helper()
	// Only the directory of a release has a Python package of its own.
	pythonPath := filepath.Join(dir, "sdk/python/src") + ":../../sdk/python/src:."
	env := []string{"FASTPACA_URL=" + storeURL, "FASTPACA_ADDR=" + storeURL, "OPENAI_BASE_URL=" + modelURL, "OPENAI_API_KEY=mock",
		"OPENAI_AGENTS_DISABLE_TRACING=1", "LANGSMITH_TRACING=false", "PYTHONPATH=" + pythonPath, "PYTHONDONTWRITEBYTECODE=1"}
	if python == "" {
		return node(t, dir, env, args...)
	}
	out := run(t, ".", slices.Concat([]string{"env"}, env, []string{script.PythonOf(t, python)}, args)...)
	return out
}

func compareRequests(t *testing.T, own, ours *plot, losesRejection bool) {
	replies := ours.model.replies
	require.Len(t, own.model.requests, len(replies))
	require.Len(t, ours.model.requests, len(replies))
	fits := true
	for n, got := range ours.model.requests {
		want, text := own.model.requests[n], string(encode(got))
		require.Equal(t, ours.Hides, !strings.Contains(text, "refund"), "call %d", n)
		require.Equal(t, ours.Redacts, !strings.Contains(text, "secret"), "call %d", n)
		require.Equal(t, ours.Adds, strings.Contains(text, "NOTE"), "call %d", n)
		require.Less(t, strings.Count(text, " word"), ours.Budget, "call %d", n)
		if fits && strings.Count(string(encode(want)), " word") > ours.Budget {
			fits = false
			require.Contains(t, text, "tokens omitted", "call %d", n)
		}
		if !fits {
			require.Equal(t, want["tools"], got["tools"], "call %d", n)
			continue
		}
		if input, ok := want["input"].([]any); ok {
			// The AI SDK's package for OpenAI sends such a text as a string from version 4 on.
			asString := strings.Contains(text, `"content":"Reply`)
			want["input"] = withEarlierTexts(input, replies, asString)
		}
		stopsAfterRejection := slices.ContainsFunc(ours.Turns, func(turn plotTurn) bool { return turn.Stops && !turn.Approves })
		if input, ok := got["input"].([]any); ok && losesRejection && stopsAfterRejection {
			got["input"] = withoutOpenCalls(input)
		}
		require.JSONEq(t, abridged(want), abridged(got), "call %d", n)
	}
	require.Equal(t, ours.Budget == roomyBudget, fits)
}

// withoutOpenCalls removes each call whose result is exactly our note, with that note and the call's reasoning.
func withoutOpenCalls(input []any) []any {
	open := map[any]bool{}
	for _, item := range input {
		fields := item.(object)
		if fields["output"] == message.MayHaveRun {
			open[fields["call_id"]] = true
		}
	}
	isOpen := func(i int) bool { return i < len(input) && open[input[i].(object)["call_id"]] }
	var kept []any
	for i, item := range input {
		leadsToOpen := item.(object)["type"] == "reasoning" && isOpen(i+1)
		if !isOpen(i) && !leadsToOpen {
			kept = append(kept, item)
		}
	}
	return kept
}

// abridged returns the JSON of a request in a size that suits a failure's message.
func abridged(request object) string {
	return strings.ReplaceAll(string(encode(request)), strings.Repeat(" word", largeResult), " LARGE")
}

// withEarlierTexts replaces the references before the newest question by their text.
func withEarlierTexts(input []any, replies []scriptedReply, asString bool) (items []any) {
	question := 0
	for i, item := range input {
		if strings.Contains(string(encode(item)), " question ") {
			question = i
		}
	}
	for i, item := range input {
		var n int
		fields := item.(object)
		kind, number, _ := strings.Cut(fmt.Sprint(fields["id"]), "_")
		fmt.Sscan(number, &n)
		switch {
		case fields["type"] != "item_reference" || i > question:
			items = append(items, item)
		case kind == "msg" && asString:
			items = append(items, object{"role": "assistant", "content": replies[n].text(n)})
		case kind == "msg":
			items = append(items, object{"role": "assistant", "content": []object{{"type": "output_text", "text": replies[n].text(n)}}})
		}
	}
	return items
}

// checkReports checks that the records have the usage of each call and the shortening, and that
// neither has changed the context.
func checkReports(t *testing.T, storeURL string, p *plot, hasUsage bool) {
	body, err := send("GET", storeURL+"/v1/contexts/"+p.Chat+"/messages?view=live&steps=true&limit=1000", "")
	require.NoError(t, err)
	require.NotContains(t, string(body), "tokens omitted")
	var page struct{ Messages []json.RawMessage }
	require.NoError(t, json.Unmarshal(body, &page))
	var got, want []record.Usage
	isShortened := false
	for _, m := range page.Messages {
		r := record.Of(m)
		if r != nil && r.Usage.Input > 0 {
			got = append(got, r.Usage)
		}
		isShortened = isShortened || r != nil && len(r.Shortened) > 0
	}
	for n, reply := range p.model.replies {
		if hasUsage && !reply.stalls {
			want = append(want, usageOf(n))
		}
	}
	require.Equal(t, want, got)
	if !p.Redacts { // a record does not count a redacted result as the stored one
		require.Equal(t, p.Budget == tightBudget, isShortened)
	}

	body, err = send("GET", storeURL+"/v1/contexts/"+p.Chat+"/context?budget_tokens=100000", "")
	require.NoError(t, err)
	require.NotContains(t, string(body), "tokens omitted")
	var window struct {
		Used uint64 `json:"used_tokens"`
	}
	require.NoError(t, json.Unmarshal(body, &window))
	require.Less(t, window.Used, usageOf(0).Input, "the counts are not calibrated")
}
