package httpd

import (
	"encoding/json"
	"flag"
	"fmt"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/testkit/unusual"
	"github.com/stretchr/testify/require"
)

var sinceSeeds = flag.Uint64("since-seeds", 40, "sequences of TestAssembledWindowEqualsFullRead")

// heldWindow is a caller that assembles windows from responses to since.
type heldWindow struct {
	id       string
	messages [][]byte
	kept     int // by the last response
}

// assemble returns the window that a response stands for, as a read without since has it.
func (h *heldWindow) assemble(t *testing.T, response []byte) string {
	fields := jsonscan.ParseFields(response)
	require.NotNil(t, fields.Get("kept"), "%s", response)
	h.id, h.kept = fields.Text("window_id"), int(fields.Number("kept"))
	require.NotEmpty(t, h.id)
	require.LessOrEqual(t, h.kept, len(h.messages))
	h.messages = append(h.messages[:h.kept], jsonscan.List(fields.Get("messages"))...)
	fields = fields.Without("kept", "window_id").With("messages", jsonscan.AppendList(nil, h.messages))
	return string(fields.Encode())
}

// call serves a request without a connection, which is much quicker than do.
func (g *rig) call(method, path, body string) (status int, response []byte) {
	ctx := requestCtx(method, path, body, "Host: localhost")
	g.s.handle(ctx)
	return ctx.Response.StatusCode(), ctx.Response.Body()
}

// windowQueries returns a query for each format, and some with the other parameters.
func windowQueries() (queries []string) {
	for _, format := range append([]string{""}, renderings...) {
		queries = append(queries, "format="+format)
	}
	return append(queries, "format=anthropic&cache=true", "format=bedrock&cache=true&thinking=keep", "format=openai&explain=true",
		"budget_tokens=40", "scope=all&format=gemini", "budget_tokens=9000&recall_tokens=8900&format=anthropic&cache=true",
		"recall_tokens=1")
}

// TestAssembledWindowEqualsFullRead holds one window for each query while unusual writes change a
// context. Requests go to any node, and the leader changes.
func TestAssembledWindowEqualsFullRead(t *testing.T) {
	const steps = 30
	c, queries := newTestCluster(t, 3, func(c *Config) { c.MaxBodyBytes = DefaultMaxBodyBytes }), windowQueries()
	c.routes[1].follows.Store(true)
	kept, windowErrors := make([]int, len(queries)), 0
	seeds := *sinceSeeds
	if testing.Short() {
		seeds = 8
	}
	for seed := range seeds {
		choices := unusual.Seeded(^seed)
		anyNode := func() *rig { return c.nodes[choices.IntN(len(c.nodes))] }
		held := make([]heldWindow, len(queries))

		// check compares a window, or the error in its place, with a full read.
		check := func(i int, path string, response []byte, failed bool) {
			status, full := anyNode().call("GET", path+"/context?"+queries[i], "")
			about := fmt.Sprintf("seed %d, %s?%s", seed, path, queries[i])
			require.Equal(t, failed, status != 200, "%s: %s", about, response)
			if failed {
				require.Equal(t, string(full), string(response), about)
				return
			}
			want := string(jsonscan.ParseFields(full).With("messages", jsonscan.Lookup(full, "messages")).Encode())
			require.Equal(t, want, held[i].assemble(t, response), about)
			kept[i] += held[i].kept
		}
		send := func(r unusual.Request) (int, []byte) {
			path, isAppend := strings.CutSuffix(r.Path, "/messages?create=true")
			if !isAppend {
				return anyNode().call(r.Method, r.Path, r.Body)
			}
			i := choices.IntN(len(queries))
			status, body := anyNode().call(r.Method, r.Path+"&window=true&"+queries[i]+"&since="+held[i].id, r.Body)
			if failure := jsonscan.Lookup(body, "window_error"); failure != nil {
				windowErrors++
				check(i, path, failure, true)
			} else if status == 201 {
				check(i, path, jsonscan.Lookup(body, "window"), false)
			}
			return status, body
		}

		generator := unusual.New(unusual.Seeded(seed), fmt.Sprint("s", seed))
		for range steps {
			if choices.IntN(5) == 0 {
				c.leader.Store(int32(choices.IntN(len(c.nodes))))
			}
			// The callers follow the sequence to its forks, with the ids that they hold.
			path := "/v1/contexts/" + generator.Step(send)
			for i, query := range queries {
				if choices.IntN(3) > 0 {
					continue // it falls behind by several writes
				}
				status, body := anyNode().call("GET", path+"/context?"+query+"&since="+held[i].id, "")
				check(i, path, body, status != 200)
			}
		}
	}
	for i, query := range queries {
		require.Positive(t, kept[i], "nothing was ever kept with %s", query)
	}
	require.Positive(t, windowErrors)
}

func TestTurnSendsOnlyItsNewMessages(t *testing.T) {
	const path = "/v1/contexts/c"
	// With breakpoints the previous question loses its mark, and a quotation leaves with it.
	for query, most := range map[string]int{
		"": 2, "format=openai": 2, "format=gemini": 2, "format=anthropic&cache=true": 6, "recall_tokens=100": 4,
	} {
		g := newRig(t)
		g.ok(201, "PUT", path, `{"token_budget":100000,"policy":{"strategy":"budget"}}`)
		var held heldWindow
		for turn := range 40 {
			step := fmt.Sprintf(`{"messages":[{"role":"assistant","content":"Reply %d"},{"role":"user","content":"Question %[1]d"}]}`, turn)
			body := g.ok(201, "POST", path+"/messages?window=true&"+query+"&since="+held.id, step)
			held.assemble(t, jsonscan.Lookup([]byte(body), "window"))
			if turn > 0 {
				require.LessOrEqual(t, len(held.messages)-held.kept, most, "%s, turn %d", query, turn)
			}
		}
		require.GreaterOrEqual(t, len(held.messages), 80)
	}
}

func TestDoubtfulWindowIDKeepsNothing(t *testing.T) {
	const read = "/v1/contexts/c/context"
	g := newRig(t)
	g.ok(201, "POST", "/v1/contexts/c/messages?create=true", `{"message":`+textMessage("first")+`}`)
	require.NotContains(t, g.ok(200, "GET", read, ""), "kept")
	var held heldWindow
	held.assemble(t, []byte(g.ok(200, "GET", read+"?since", "")))
	keptWith := func(query string) int {
		var w struct{ Kept *int }
		require.NoError(t, json.Unmarshal([]byte(g.ok(200, "GET", read+"?"+query, "")), &w))
		require.NotNil(t, w.Kept, query)
		return *w.Kept
	}
	require.Equal(t, 1, keptWith("since="+held.id))
	for _, query := range []string{
		"since=", "since=null", "since=%zz%00", "since=" + held.id[:8], "since=" + held.id + "&since=" + held.id,
		"since=" + strings.Repeat("A", 4000), "format=openai&since=" + held.id,
	} {
		require.Zero(t, keptWith(query), query)
	}
	// Another context with the same id, version and seqs.
	g.ok(202, "POST", "/v1/contexts/c/purge", "")
	g.ok(201, "POST", "/v1/contexts/c/messages?create=true", `{"message":`+textMessage("other")+`}`)
	require.Zero(t, keptWith("since="+held.id))
}
