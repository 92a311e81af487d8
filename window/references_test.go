package window

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// rendered returns the body of a read in a format, and its messages. With explain, the read uses no
// cached plan.
func (k *talk) rendered(format string, ceiling uint64, explain bool) (body string, a answer) {
	k.t.Helper()
	body = response(buildAs(k.t, k.view(), k.history(new(int)), ceiling, message.Options{Format: format, Explain: explain}))
	require.NoError(k.t, json.Unmarshal([]byte(body), &a), body)
	return body, a
}

// requirePlanAgrees compares a read that reuses the work of the one before it with a fresh one.
func (k *talk) requirePlanAgrees(format string, ceiling uint64) {
	k.t.Helper()
	_, planned := k.rendered(format, ceiling, false)
	_, fresh := k.rendered(format, ceiling, true)
	require.Equal(k.t, fresh.texts(), planned.texts(), format)
	require.Equal(k.t, fresh.Stable, planned.Stable, format)
}

// windowCase is an element of testdata/cases.json. Each message has 10 tokens, or 500 if it
// contains "LONG".
type windowCase struct {
	Name      string
	Messages  []json.RawMessage
	MaxResult uint32 `json:"max_tool_result_tokens"`
	// KeepResults is keep_tool_results plus one.
	KeepResults uint32 `json:"keep_results"`
	Purge       uint64
	Summary     json.RawMessage
	Through     uint64
	Budget      uint64
	Formats     []string

	// Same says that the window is Messages. The others are texts in the response with explain, in
	// its messages, and in its last message.
	Same            bool
	Has, Lacks, End []string
}

func TestCases(t *testing.T) {
	file, err := os.ReadFile("testdata/cases.json")
	require.NoError(t, err)
	var cases []windowCase
	require.NoError(t, json.Unmarshal(file, &cases))
	for _, c := range cases {
		t.Run(c.Name, func(t *testing.T) {
			policy := budgetPolicy(state.Retention{MaxResult: c.MaxResult, Results: c.KeepResults})
			k := &editor{talk: newTalk(t, settings(100_000, policy))}
			for _, m := range c.Messages {
				for _, format := range c.Formats {
					k.requirePlanAgrees(format, c.Budget)
				}
				tokens := uint32(10)
				if strings.Contains(string(m), "LONG") {
					tokens = 500
				}
				k.append(tokens, string(m))
			}
			if c.Purge > 0 {
				k.purge(c.Purge)
			}
			if c.Through > 0 {
				require.Equal(t, state.CodeOK, k.summarize(c.Through, string(c.Summary)).Code)
			}
			require.NotEmpty(t, c.Formats)
			for _, format := range c.Formats {
				k.requirePlanAgrees(format, c.Budget)
				body, a := k.rendered(format, c.Budget, true)
				require.NoError(t, convtest.Ready(format, body), body)
				window := a.texts()
				if c.Same {
					require.Equal(t, k.msgs, window)
				}
				for _, text := range c.Has {
					require.Contains(t, body, text, format)
				}
				for _, text := range c.Lacks {
					require.NotContains(t, strings.Join(window, ","), text, format)
				}
				for _, text := range c.End {
					require.Contains(t, window[len(window)-1], text, format)
				}
			}
		})
	}
}

var itemID = regexp.MustCompile(`"id":"(rs|msg|fc)_(\w+)"`)

// checkReasoning applies OpenAI's rule for ids to a window of convtest.Tied.
func checkReasoning(window []string) error {
	reasoning := ""
	for i, m := range window {
		id := itemID.FindStringSubmatch(m)
		switch {
		case id != nil && id[1] == "rs":
			reasoning = id[2]
			if next := window[min(i+1, len(window)-1)]; !strings.Contains(next, reasoning+`"`) || !strings.Contains(next, `"id"`) {
				return fmt.Errorf("reasoning %s lacks the item that followed it", reasoning)
			}
		case id != nil && id[2] != reasoning:
			return fmt.Errorf("%s lacks its reasoning", id[0])
		}
	}
	return nil
}

// checkTied reads a window of convtest.Tied.
func (k *editor) checkTied(what, format string, ceiling uint64) (body string, window []string) {
	k.t.Helper()
	body, a := k.rendered(format, ceiling, false)
	window = a.texts()
	err := convtest.Ready(format, body)
	if err == nil && format == "responses" {
		err = checkReasoning(window)
	}
	if _, fresh := k.rendered(format, ceiling, true); err == nil && !slices.Equal(window, fresh.texts()) {
		err = fmt.Errorf("without a plan it is %s", fresh.texts())
	}
	if err != nil {
		k.t.Fatalf("%s, %s at %d: %v\n%s\nof\n%s", what, format, ceiling, err, body, strings.Join(k.msgs, "\n"))
	}
	return body, window
}

// TestReferencesSurvive reads conversations whose parts refer to each other: after each message,
// and at every budget after edits, purges and summaries.
func TestReferencesSurvive(t *testing.T) {
	suite.Sequential(t)
	const tokens = 20 // of each message
	shapes := append(convtest.TiedShapes(), "anthropic", "responses")
	for seed := range seeds(28) {
		rng := rand.New(rand.NewPCG(seed, 50))
		shape := shapes[seed%7]
		other := message.Formats()[rng.IntN(len(message.Formats()))]
		put := randomSettings(rng, state.Strategy(seed%4))
		k := &editor{rng: rng, talk: newTalk(t, put)}
		what := fmt.Sprintf("seed %d, budget %d, %+v", seed, put.TokenBudget, put.Policy)
		for _, m := range convtest.Tied(rng, shape, 4) {
			k.live = append(k.live, shownMsg{k.append(tokens, m).FirstSeq, m})
			for _, format := range []string{shape, other} {
				_, window := k.checkTied(what, format, 0)
				if strings.Contains(m, "FINAL") && put.Policy.MaxResult == 0 {
					require.Contains(t, window[len(window)-1], "FINAL", "%s, %s: %s", what, format, window)
				}
			}
		}
		for range 3 {
			at := rng.IntN(len(k.live) - 1)
			m := k.live[at]
			switch rng.IntN(5) {
			case 0:
				what += fmt.Sprint(", edit ", m.seq)
				k.live[at].seq = k.edit(state.Edit{Replaces: []uint64{m.seq}}, m.text).FirstSeq
			case 1:
				what += fmt.Sprint(", summary ", m.seq)
				k.summarize(m.seq, toldSummary)
			default:
				what += fmt.Sprint(", purge ", m.seq)
				k.purge(m.seq)
				k.live = slices.Delete(k.live, at, at+1)
			}
			for n := range uint64(len(k.live)) {
				k.checkTied(what, shape, (n+1)*tokens)
			}
			k.checkTied(what, other, 1+rng.Uint64N(500))
		}
	}
}

// TestBothEndsStayWhereTheyCan checks at every budget what no provider would complain about: a cut
// takes neither the tools that were added, nor a program from its calls.
func TestBothEndsStayWhereTheyCan(t *testing.T) {
	added := regexp.MustCompile(`order_e\d+`)
	checked := 0
	for seed := range seeds(8) {
		shape := convtest.TiedShapes()[seed%2]
		k := &editor{talk: newTalk(t, settings(100_000, budgetPolicy(state.Retention{})))}
		var tools []string
		for _, m := range append(convtest.Tied(rand.New(rand.NewPCG(seed, 51)), shape, 5), `{"role":"user","content":"Thanks."}`) {
			k.append(10, m)
			tools = append(tools, added.FindAllString(m, -1)...)
			if strings.Contains(m, `"compaction"`) {
				tools = nil
			}
		}
		for n := len(tools) + 2; n <= len(k.msgs); n++ {
			body, _ := k.checkTied(fmt.Sprint("seed ", seed), shape, uint64(10*n))
			require.Equal(t, tools, added.FindAllString(body, -1), "seed %d: %s", seed, body)
			calls := strings.Count(body, `_a","name"`) + strings.Count(body, `_b","name"`)
			require.GreaterOrEqual(t, strings.Count(body, `"caller"`), calls, "seed %d: %s", seed, body)
			checked += min(len(tools), calls)
		}
	}
	require.Positive(t, checked)
}
