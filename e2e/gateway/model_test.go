package gateway

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"path"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

var modelTurns = flag.Int("model-turns", 12, "the turns of the long conversations of TestModel")

const (
	shopPrompt = "You sell bicycle parts. Reply in one short sentence."
	// smallBudget makes a conversation outgrow its window after a few turns.
	smallBudget = 1200
)

var (
	cutOffPattern = regexp.MustCompile(`"(finish_reason|stop_reason|status)": ?"(length|max_tokens|incomplete)"`)
	// cachePattern finds the tokens that llama-server has taken from its cache, and the others.
	cachePattern = regexp.MustCompile(`"cache_n":(\d+),"prompt_n":(\d+)`)
)

// TestModel has conversations with a real model server; docs/developing.md says how to choose one.
// It judges what the model got, and not what it replied.
//
// It also logs the share of the input that llama-server takes from its cache. To measure that, serve
// the generated model without --strict and with -c 8192, name it in the environment, raise the maximum
// of tokens, and run:
//
//	FASTPACA_TEST_ALL=1 go test ./e2e/gateway -v -run 'TestModel/(summary|growth)-completions' -model-turns 200
func TestModel(t *testing.T) {
	suite.Need(t, suite.SDK)
	holdDialogs(t, newModelServer(t, os.Getenv))
}

func holdDialogs(t *testing.T, server *modelServer) {
	store := server.newStore(t)
	for _, c := range []struct {
		name string
		run  func(*dialog)
	}{
		{"tools", (*dialog).callTools}, {"edit", (*dialog).edit}, {"purge", (*dialog).purge}, {"recall", (*dialog).recall},
		{"protocols", (*dialog).changeProtocol}, {"summary", (*dialog).summarize}, {"growth", (*dialog).outgrow},
	} {
		for _, protocol := range server.protocols {
			id := c.name + "-" + path.Base(protocol)
			t.Run(id, func(t *testing.T) {
				d := &dialog{rig: *store, model: server, path: protocol, id: id}
				d.T = t
				c.run(d)
				if d.input > 0 {
					t.Logf("%d turns; cache_n: %d of %d tokens", d.turns, d.cached, d.input)
				}
			})
		}
	}
}

// dialog is one conversation with the model. Every other turn is streamed.
type dialog struct {
	rig
	model         *modelServer
	path, id      string
	window        string // the header X-Fastpaca-Window
	turns         int
	cached, input int
}

// block is a part of a stored message, in any format.
type block struct{ Kind, ID, Text string }

// send makes a turn that must succeed at the first attempt. It returns the request that the model
// got, and the stored reply by the kinds of its parts.
func (d *dialog) send(fields doc, said ...doc) (got string, reply map[string][]block) {
	d.T.Helper()
	d.turns++
	stream := d.turns%2 == 0
	body := testnode.Prompted(d.path, shopPrompt, said...)
	limit := map[string]string{chat: "max_completion_tokens", messages: "max_tokens", responses: "max_output_tokens"}[d.path]
	maps.Copy(body, d.model.fields)
	maps.Copy(body, doc{"model": d.model.name, "stream": stream, limit: d.model.replyTokens})
	maps.Copy(body, fields)
	if stream && d.path == chat {
		body["stream_options"] = doc{"include_usage": true}
	}
	d.model.takeTurns()
	res := d.OK("POST", d.path, body, "X-Fastpaca-Context", d.id, "X-Fastpaca-Window", d.window, "Anthropic-Version", "2023-06-01")
	require.NotRegexp(d.T, cutOffPattern, res.Text, "turn %d had no room for its reply", d.turns)
	calls := d.model.takeTurns()
	require.Equal(d.T, 1, len(calls), "the calls of turn %d", d.turns)
	got = string(calls[0].Raw)
	require.Equal(d.T, 1, strings.Count(got, shopPrompt), got)
	if counts := cachePattern.FindStringSubmatch(res.Text); counts != nil {
		cached, _ := strconv.Atoi(counts[1])
		computed, _ := strconv.Atoi(counts[2])
		d.cached += cached
		d.input += cached + computed
	}
	return got, d.storedReply()
}

// storedReply returns the parts of the newest reply, whose record must have the provider's usage.
func (d *dialog) storedReply() map[string][]block {
	var tail struct {
		Messages []json.RawMessage
		Blocks   []struct {
			Role  string
			Parts []block
		}
	}
	res := d.OK("GET", contextPath(d.id)+"/messages?view=live&limit=10000&blocks=true", nil)
	require.NoError(d.T, json.Unmarshal([]byte(res.Text), &tail))
	require.Regexp(d.T, `"usage":\{"input":[1-9]`, string(tail.Messages[len(tail.Messages)-1]))
	reply := map[string][]block{}
	for i := len(tail.Blocks) - 1; tail.Blocks[i].Role == "assistant"; i-- {
		for _, part := range tail.Blocks[i].Parts {
			reply[part.Kind] = append(reply[part.Kind], part)
		}
	}
	return reply
}

// ask is send for a question, which must get a text.
func (d *dialog) ask(question string) (got string) {
	d.T.Helper()
	got, reply := d.send(nil, user(question))
	require.NotEmpty(d.T, reply["text"], "turn %d", d.turns)
	return got
}

func orderName(n int) string { return fmt.Sprintf("Order %d.", n) }

// orderOf returns a question of about so many tokens.
func orderOf(n, tokens int) string {
	return orderName(n) + strings.Repeat(" The store has the part that you need for this.", tokens/11)
}

// fill stores the prompt and some exchanges through the API. Question n has the seq 2n, and the id qn.
func (d *dialog) fill(exchanges, tokens int) {
	said := []doc{system(shopPrompt)}
	for n := 1; n <= exchanges; n++ {
		said = append(said, doc{"id": fmt.Sprint("q", n), "role": "user", "content": orderOf(n, tokens)}, assistant(fmt.Sprintf("Noted %d.", n)))
	}
	d.OK("PUT", contextPath(d.id), doc{"token_budget": smallBudget, "policy": "budget"})
	d.OK("POST", contextPath(d.id)+"/messages", doc{"messages": said})
}

// plainWords finds a piece of a text that is spelled the same in JSON.
var plainWords = regexp.MustCompile(`\w[\w ]{10,}\w`)

func (d *dialog) callTools() {
	schema := doc{"type": "object", "properties": doc{"sku": doc{"type": "string"}}, "required": []string{"sku"}, "additionalProperties": false}
	tools := map[string][]doc{
		chat:      {{"type": "function", "function": doc{"name": "lookup", "parameters": schema}}},
		messages:  {{"name": "lookup", "input_schema": schema}},
		responses: {{"type": "function", "name": "lookup", "parameters": schema}},
	}[d.path]
	// A round has three turns, so one of the two calls is streamed.
	for _, sku := range []string{"A-19", "B-20"} {
		_, step := d.send(doc{"model": d.model.callerName, "tools": tools}, user("Call lookup once, for the stock of "+sku+"."))
		require.Len(d.T, step["call"], 1)
		got, reply := d.send(doc{"tools": tools}, testnode.ToolResult(d.path, step["call"][0].ID, "17 of "+sku))
		require.Contains(d.T, got, "17 of "+sku)
		require.NotEmpty(d.T, reply["text"])
		if d.model.callerName == callingModel { // other models need not reason
			require.NotEmpty(d.T, step["reasoning"])
			require.Regexp(d.T, plainWords, step["reasoning"][0].Text)
		}
		for _, thought := range step["reasoning"] {
			require.Contains(d.T, got, plainWords.FindString(thought.Text))
		}
		got, _ = d.send(doc{"tools": tools}, user("Thanks for checking "+sku+"."))
		require.Contains(d.T, got, "17 of "+sku)
	}
}

func (d *dialog) edit() {
	d.fill(2, 0)
	d.ask(orderName(3))
	d.OK("PUT", contextPath(d.id)+"/messages/q1", doc{"message": user("A saddle.")})
	got := d.ask(orderName(4))
	require.Regexp(d.T, "A saddle.*Noted 1.*Order 2.*Order 3", got)
	require.NotContains(d.T, got, orderName(1))
}

func (d *dialog) purge() {
	d.fill(4, 0)
	for _, seq := range []string{"2", "6", "9"} { // the first question, a later one, and a reply
		d.OK("POST", contextPath(d.id)+"/messages/purge?seq="+seq, nil)
	}
	got := d.ask(orderName(5))
	require.Regexp(d.T, "Order 2.*Noted 2.*Noted 3.*Order 4.*Order 5", got)
	require.NotRegexp(d.T, "Order 1|Order 3|Noted 4", got)
}

func (d *dialog) recall() {
	d.fill(20, 100)
	d.OK("PUT", contextPath(d.id)+"/messages/q2", doc{"message": user("My locker code is 4711.")})
	d.window = "recall_tokens=200"
	require.Regexp(d.T, "Order 20.*code is 4711", d.ask("Which locker code?"))
}

func (d *dialog) changeProtocol() {
	d.ask(orderName(0))
	for i, protocol := range d.model.protocols {
		d.path = protocol
		require.Contains(d.T, d.ask(orderName(i+1)), orderName(0))
	}
}

// goOn asks question n, and checks that the model has got the one before it.
func (d *dialog) goOn(n, tokens int) (got string) {
	got = d.ask(orderOf(n, tokens))
	require.Contains(d.T, got, orderName(max(n-1, 0)), "turn %d had no history", d.turns)
	return got
}

func (d *dialog) summarize() {
	d.OK("PUT", contextPath(d.id), doc{"token_budget": smallBudget, "policy": "summarize"})
	var got string
	for n := range *modelTurns {
		got = d.goOn(n, 100)
		// A summary is due at 70% of the budget, give or take the rounding of calibrated counts.
		d.Eventually(func() bool {
			return d.OK("GET", contextPath(d.id)+"/context", nil).Body()["used_tokens"].(float64) < 0.72*smallBudget
		})
	}
	require.Contains(d.T, got, "Summary of the earlier conversation")
}

// outgrow sets no budget if the model's context is small enough to fill.
func (d *dialog) outgrow() {
	if d.model.context == 0 {
		d.OK("PUT", contextPath(d.id), doc{"token_budget": smallBudget, "policy": "budget"})
	}
	var got string
	for n := range *modelTurns {
		got = d.goOn(n, cmp.Or(d.model.context, smallBudget)/7)
	}
	require.Contains(d.T, got, orderName(0), "the first question is pinned")
	require.NotContains(d.T, got, orderName(1))
}

// TestTemplateAcceptsTheRoles has llama-server judge a sample of the requests of TestRolesAlternate.
func TestTemplateAcceptsTheRoles(t *testing.T) {
	suite.Need(t, suite.SDK)
	g := newRig(t, 1, nil)
	llama := testnode.Rig{T: t, URL: startLlama(t, "m")}
	// Responses has no route that only applies the template.
	routes := map[string]string{chat: "/apply-template", messages: messages + "/count_tokens", responses: responses}
	for protocol, route := range routes {
		require.Contains(t, llama.Do("POST", route, testnode.Prompted(protocol, "s", user("a"), user("b"))).Text, "must take turns")
	}
	for seed := range uint64(10) {
		g.GenerateTurns(seed, func(c *testnode.Call) {
			c.Body()["max_output_tokens"] = 1
			res := llama.Do("POST", routes[c.URL.Path], c.Body())
			require.Equal(t, 200, res.Status, "seed %d: %v %s\n%s", seed, res.Err, res.Text, c.Raw)
		})
	}
}
