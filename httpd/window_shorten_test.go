package httpd

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// parallelStep returns calls and their results, which have so many tokens each.
func parallelStep(name string, sizes []int) string {
	var calls, results []string
	for n, size := range sizes {
		id := fmt.Sprint(name, n)
		calls = append(calls, fmt.Sprintf(`{"id":%q,"type":"function","function":{"name":"read","arguments":"{}"}}`, id))
		results = append(results, fmt.Sprintf(`{"role":"tool","tool_call_id":%q,"content":"HEAD-%[1]s %s TAIL-%[1]s"}`, id, strings.Repeat("word ", size)))
	}
	return `{"role":"assistant","tool_calls":[` + strings.Join(calls, ",") + `]},` + strings.Join(results, ",")
}

// With shorten_results, a window that fits is the plain one. Any other fits too, and has the question
// and both ends of each new result. Plain reads see no trace of that.
func TestShortenResults(t *testing.T) {
	g := newRig(t)
	const chat = "/v1/contexts/c"
	policies := []string{`"budget"`, `"last_n"`, `"skip_parts"`, `"manual"`, `{"strategy":"budget","config":{"max_tool_result_tokens":2000,"keep_tool_results":1}}`}
	shortened := 0
	for seed := range 30 {
		random := rand.New(rand.NewPCG(uint64(seed), 0))
		pick := func(choices ...string) string { return choices[random.IntN(len(choices))] }
		sizes := make([]int, 1+random.IntN(4))
		for n := range sizes {
			sizes[n] = 10 << random.IntN(10)
		}
		step := parallelStep("new", sizes)
		plain := "?record=true" + pick("", "&format=openai", "&format=anthropic", "&format=ai-sdk")
		query := plain + "&shorten_results=true" + pick("", "&budget_tokens=1000")
		t.Log(seed, sizes, query)
		g.ok(201, "PUT", chat, `{"token_budget":1000,"policy":`+pick(policies...)+`}`)
		g.ok(201, "POST", chat+"/messages", `{"messages":[`+unsavedQuestion+`,`+parallelStep("old", []int{random.IntN(2000)})+`]}`)

		// These messages have the same seqs and sizes, so no cache may keep them.
		g.preview(query, `{"messages":[%s]}`, parallelStep("not", sizes))
		unsaved := g.preview(query, `{"messages":[%s]}`, step)
		private := g.preview(query, `{"history":false,"messages":[%s,%s]}`, unsavedQuestion, step)
		var turn previewed
		var before, read previewedWindow
		require.NoError(t, json.Unmarshal([]byte(g.ok(201, "POST", chat+"/messages"+query+"&window=true", `{"messages":[`+step+`]}`)), &turn))
		whole := g.ok(200, "GET", chat+"/context"+plain, "")
		fitted := g.ok(200, "GET", chat+"/context"+query, "")
		require.NoError(t, json.Unmarshal([]byte(whole), &before))
		require.NoError(t, json.Unmarshal([]byte(fitted), &read))
		require.Contains(t, fitted, fmt.Sprintf(`{"version":%d,`, turn.Version))
		require.Equal(t, whole, g.ok(200, "GET", chat+"/context"+plain, ""))

		for _, w := range []previewedWindow{unsaved.Window, private.Window, turn.Window, read} {
			text := string(w.Messages)
			require.LessOrEqual(t, strings.Count(text, "word"), 1000)
			require.False(t, w.OverBudget)
			require.Contains(t, text, "go ahead")
			for n := range sizes {
				require.Regexp(t, fmt.Sprintf("HEAD-new%d.*TAIL-new%[1]d", n), text)
			}
			require.Equal(t, before.OverBudget, strings.Contains(text, "tokens omitted"))
			if before.OverBudget {
				require.Contains(t, string(w.Record), `"shortened"`)
			}
		}
		if before.OverBudget {
			shortened++
			g.refused(422, "budget_too_small", "GET", chat+"/context?budget_tokens=1000", "")
			require.Contains(t, g.ok(200, "GET", chat+"/context"+query+"&recall_tokens=100", ""), "tokens omitted")
		} else {
			require.Equal(t, whole, fitted)
		}
		g.ok(202, "POST", chat+"/purge", "")
	}
	require.InDelta(t, 15, shortened, 10, "both cases occur")
}

func TestShortenResultsThatCannotHelp(t *testing.T) {
	g := newRig(t)
	long := strings.Repeat("word ", 2000)
	for id, messages := range map[string]string{
		"question":  `{"role":"user","content":"` + long + `"},` + unsavedStep(1, 900),
		"arguments": unsavedQuestion + "," + strings.Replace(unsavedStep(1, 900), "{}", long, 1),
		"deleted":   unsavedQuestion + "," + unsavedStep(1, 2000),
	} {
		chat := "/v1/contexts/" + id
		g.plannedChat(id, "")
		g.ok(201, "POST", chat+"/messages", `{"messages":[`+messages+`]}`)
		if id == "deleted" {
			g.ok(204, "DELETE", chat, "")
		}
		for query, status := range map[string]int{"explain=true": 200, "scope=all": 200, "budget_tokens=1000": 422} {
			path := chat + "/context?" + query
			require.Equal(t, g.ok(status, "GET", path, ""), g.ok(status, "GET", path+"&shorten_results=true", ""), path)
		}
	}
}
