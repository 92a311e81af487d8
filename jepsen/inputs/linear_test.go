package inputs

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message/lineartest"
	"github.com/fastpaca/context-store/internal/testkit/unusual"
	"github.com/fastpaca/context-store/shard/state"
)

// The most messages of an append, and of a compaction.
const batchMax, replacementMax = 1000, 10_000

// script sends requests about the context "c" that must succeed.
type script struct {
	t testing.TB
	*Run
}

func (s script) must(method, below, body string) []byte {
	s.t.Helper()
	status, response := s.Send(unusual.Request{Method: method, Path: "/v1/contexts/c" + below, Body: body})
	require.NoError(s.t, s.failed)
	require.Less(s.t, status, 300, "%s %s: %s", method, below, response)
	return response
}

// write sends a list of messages in as few requests as possible, and returns their number.
func (s script) write(below, list string) int {
	var messages []json.RawMessage
	require.NoError(s.t, json.Unmarshal([]byte("["+list+"]"), &messages))
	for batch := range slices.Chunk(messages, batchMax) {
		body, err := json.Marshal(map[string]any{"messages": batch})
		require.NoError(s.t, err)
		s.must("POST", below, string(body))
	}
	return len(messages)
}

// useLarge takes a large step through everything that selects: cuts under each policy, reads, a
// summary that ends inside it, and the next exchange.
func useLarge(t testing.TB, messages string) {
	for _, settings := range []string{
		`{"token_budget":50,"policy":{"strategy":"budget"}}`,
		`{"token_budget":50,"policy":{"strategy":"budget","config":{"keep_tool_results":2,"max_tool_result_tokens":13}}}`,
		`{"token_budget":50,"policy":{"strategy":"skip_parts","config":{"limit":1000000}}}`,
		`{"token_budget":100000000,"policy":{"strategy":"manual"}}`,
	} {
		s := script{t, NewRun(state.NewestRules)}
		s.must("PUT", "", settings)
		last := s.write("/messages", `{"role":"user","content":"Go."},`+messages)
		s.must("GET", "/context?explain=true", "")
		if strings.Contains(settings, "manual") {
			s.must("POST", "/summaries", fmt.Sprintf(`{"through_seq":%d,"messages":[{"role":"user","content":"a"}]}`, last))
			s.write("/messages", messages)
		}
		s.write("/messages", `{"role":"assistant","content":"Done."},{"role":"user","content":"Thanks."}`)
		s.must("GET", "/context?explain=true&budget_tokens=100000000", "")
		require.NoError(t, s.Close())
	}
}

// useManyEdits replaces every other message, and then removes them all at once.
func useManyEdits(t testing.TB, n int) {
	for _, remove := range [][2]string{{"/rewrite", `{"from_seq":1,"messages":[]}`}, {"/messages/same/purge", ""}} {
		s := script{t, NewRun(state.NewestRules)}
		s.must("PUT", "", `{"token_budget":100000000,"policy":{"strategy":"manual"}}`)
		s.write("/messages", lineartest.Expand(`«{"id":"m#","role":"user","content":"a"},{"id":"same","role":"assistant","content":"a"}»`, n))
		s.write("/messages/upsert", lineartest.Expand(`«{"id":"m^","role":"user","content":"b"}»`, n))
		s.must("GET", "/context?explain=true", "")
		s.must("POST", remove[0], remove[1])
		require.NoError(t, s.Close())
	}
}

// useManyCopies edits messages that a compaction has kept without their ids.
func useManyCopies(t testing.TB, n int) {
	s := script{t, NewRun(state.NewestRules)}
	s.must("PUT", "", `{"token_budget":100000000,"policy":{"strategy":"manual"}}`)
	n = min(n, replacementMax)
	s.write("/messages", lineartest.Expand(`«{"id":"m#","role":"user","content":"a#"}»`, n))
	s.must("POST", "/compact", lineartest.Expand(`{"replacement":[«{"role":"user","content":"a#"}»]}`, n))
	s.write("/messages/upsert", lineartest.Expand(`«{"id":"m#","role":"user","content":"b"}»`, n))
	require.NoError(t, s.Close())
}

func largeCases(t testing.TB) map[string]func(n int) {
	text, err := os.ReadFile("testdata/large.txt")
	require.NoError(t, err)
	cases := map[string]func(n int){
		"many edits":  func(n int) { useManyEdits(t, n) },
		"many copies": func(n int) { useManyCopies(t, n) },
	}
	for _, entry := range strings.Split(string(text), "\n\n")[1:] {
		name, template, _ := strings.Cut(entry, "\n")
		cases[name] = func(n int) { useLarge(t, lineartest.Expand(template, n)) }
	}
	return cases
}

func TestWorkIsLinear(t *testing.T) {
	if testing.Short() {
		t.Skip("it compares large inputs")
	}
	// view.go searches the pages of a log, and at the small size there is only one.
	lineartest.CheckExcept(t, largeCases(t), "ring/view.go", "../../ring", "../../shard/state", "../../shard/state/legacy/...", "../../store", "../../store/edit", "../../shard/state/tally", "../../window/...", "../../httpd")
}

// BenchmarkLarge also shows work that TestWorkIsLinear does not count, such as copying.
func BenchmarkLarge(b *testing.B) {
	for name, run := range largeCases(b) {
		for _, n := range []int{2000, 20_000} {
			b.Run(fmt.Sprintf("%s/%d", name, n), func(b *testing.B) {
				for b.Loop() {
					run(n)
				}
			})
		}
	}
}
