package tests_test

import (
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/promptcache"
)

const (
	newGPT, oldGPT, claude = "gpt-6.1-terra", "gpt-5.4", "claude-opus-5"
	withRecall             = "recall_tokens=300&recall_scope=user"
)

var (
	ephemeral = doc{"cache_control": doc{"type": "ephemeral"}}
	forAnHour = doc{"cache_control": doc{"type": "ephemeral", "ttl": "1h"}}
	explicit  = doc{"prompt_cache_breakpoint": doc{"mode": "explicit"}}
)

// markingClient is a program that moves a breakpoint along.
type markingClient struct {
	path, model, window string
	fields              doc
	mark                doc // for the last part of one message, or nil
	fromEnd             int // that message, counted from the last
	resends             bool

	id      string
	history []doc
}

// ask takes a turn, and returns the number of its calls.
func (c *markingClient) ask(g *rig, question string) (calls int) {
	c.history = append(c.history, user(question))
	input := slices.Clone(c.history)
	if at := len(input) - 1 - c.fromEnd; at >= 0 && c.mark != nil {
		part := doc{"type": "text", "text": input[at]["content"]}
		if c.path == responses {
			part["type"] = "input_text"
		}
		maps.Copy(part, c.mark)
		input[at] = doc{"role": input[at]["role"], "content": []doc{part}}
	}
	if !c.resends {
		input = input[len(input)-1:]
	}
	body, before := doc{"model": c.model, listField(c.path): input}, g.Count()
	maps.Copy(body, c.fields)
	g.OK("POST", c.path, body, "X-Fastpaca-Context", c.id, "X-Fastpaca-Window", c.window, "X-Fastpaca-Settings", `{"owner":{"user":"u7"}}`)
	c.history = append(c.history, assistant(fmt.Sprintf("answer %d.", g.Count())))
	return g.Count() - before
}

// billCalls returns the bill of the newest call. A call that the cache rules reject fails the test.
func (g *rig) billCalls() *promptcache.Bill {
	var cache promptcache.Cache
	bill := new(promptcache.Bill)
	g.Intercept(func(_ http.ResponseWriter, _ *http.Request, body []byte) bool {
		var err error
		if *bill, err = cache.Bill(body); err != nil {
			g.T.Errorf("%v: %.2000s", err, body)
		}
		return false
	})
	return bill
}

// markedMessages returns the indexes of the newest call's messages that have a breakpoint.
func (g *rig) markedMessages() (indexes []int) {
	for i, m := range g.Last().List() {
		if strings.Contains(testnode.JSON(m), "cache_") {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

func markedTool(mark doc) doc {
	return doc{"tools": []doc{{"name": "look", "cache_control": mark["cache_control"]}}}
}

// appendSteps stores a tool loop that is longer than any provider looks back.
func (g *rig) appendSteps(id string, turn int) {
	var steps []doc
	for i := range 22 {
		call := fmt.Sprint("call_", turn, "_", i)
		steps = append(steps,
			doc{"role": "assistant", "tool_calls": []doc{{"id": call, "type": "function", "function": doc{"name": "look", "arguments": "{}"}}}},
			doc{"role": "tool", "tool_call_id": call, "content": "ok"})
	}
	g.OK("POST", contextPath(id)+"/messages", doc{"messages": append(steps, assistant("Done."))})
}

var longText = strings.Repeat("word ", 6000)

func TestRecallKeepsThePromptCache(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		g.chatOf("u7", "earlier", "A-19")
		for id, c := range map[string]*markingClient{
			"chat":          {path: chat, model: newGPT},
			"responses":     {path: responses, model: "openai/gpt-7"},
			"explicit":      {path: responses, model: newGPT, mark: explicit, fields: doc{"prompt_cache_options": doc{"mode": "explicit"}}},
			"messages":      {path: messages, model: claude, fields: doc{"system": "Be brief.", "tools": markedTool(ephemeral)["tools"]}},
			"automatic":     {path: messages, model: claude, fields: ephemeral},
			"hour":          {path: messages, model: claude, fields: forAnHour},
			"proxy":         {path: chat, model: claude, fields: ephemeral},
			"marking-proxy": {path: chat, model: claude, mark: forAnHour, fields: markedTool(forAnHour)},
		} {
			c.id, c.window = id, withRecall
			bill := g.billCalls()
			c.ask(g, longText)
			for turn := range 5 {
				require.Equal(t, 1, c.ask(g, fmt.Sprintf("Which locker code, %d?", turn)), id)
				require.Contains(t, g.body(), "quotations", id)
				if turn > 0 {
					require.GreaterOrEqual(t, bill.Read, 6000, "%s, turn %d", id, turn)
				}
				if turn >= 2 {
					g.appendSteps(id, turn)
				}
			}
		}
	})
}

func TestWindowsWithRecallKeepClaudesCache(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		g.chatOf("u7", "earlier", "A-19")
		g.OK("PUT", contextPath("c"), doc{"token_budget": 100000, "policy": "budget", "metadata": doc{"user": "u7"}})
		g.OK("POST", contextPath("c")+"/messages", doc{"messages": []doc{system("Be brief."), user(longText), assistant("Yes.")}})
		var cache promptcache.Cache
		for turn := range 4 {
			g.OK("POST", contextPath("c")+"/messages", doc{"message": user("Which locker code?")})
			read := func(format string) testnode.Result {
				return g.OK("GET", contextPath("c")+"/context?cache=true&format="+format+"&"+withRecall, nil)
			}
			window := read("anthropic").Body()
			body := doc{"model": claude, "system": window["system"], "messages": window["messages"], "tools": markedTool(ephemeral)["tools"]}
			bill, err := cache.Bill([]byte(testnode.JSON(body)))
			require.NoError(t, err)
			require.GreaterOrEqual(t, bill.Read, min(turn, 1)*6000, "turn %d", turn)

			beforeQuotation, _, quotes := strings.Cut(read("bedrock").Text, "quotations")
			require.True(t, quotes)
			require.Equal(t, min(2+turn, 3), strings.Count(beforeQuotation, "cachePoint"))
			require.NotContains(t, read("openai").Text+read("responses").Text, "cache_")
			g.appendSteps("c", turn)
		}
	})
}

func TestGatewayAddsNoMarkThatNobodyWants(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		g.chatOf("u7", "earlier", "A-19")
		for id, c := range map[string]*markingClient{
			"no-recall":  {path: chat, model: newGPT},
			"older":      {path: chat, model: oldGPT, window: withRecall},
			"unknown":    {path: responses, model: "production", window: withRecall},
			"off":        {path: chat, model: newGPT, window: withRecall + "&cache=false"},
			"strict":     {path: chat, model: newGPT, window: withRecall + "&format=openai-strict"},
			"explicit":   {path: chat, model: newGPT, window: withRecall, fields: doc{"prompt_cache_options": doc{"mode": "explicit"}}},
			"only-tools": {path: chat, model: claude, window: withRecall, fields: markedTool(ephemeral)},
			"automatic":  {path: messages, model: claude, fields: ephemeral},
		} {
			c.id = id
			for turn := range 3 {
				require.Equal(t, 1, c.ask(g, fmt.Sprintf("Which locker code, %d?", turn)), id)
			}
			require.Empty(t, g.markedMessages(), id)
		}
	})
}

func TestBreakpointsBelongToARequest(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for id, c := range map[string]struct {
			markingClient
			want []int
		}{
			"moved":       {markingClient{path: chat, model: claude, mark: ephemeral, resends: true, fields: markedTool(ephemeral)}, []int{10}},
			"on-a-reply":  {markingClient{path: chat, model: claude, mark: ephemeral, resends: true, fromEnd: 1}, []int{9}},
			"resent":      {markingClient{path: responses, model: newGPT, mark: explicit, resends: true, fromEnd: 2}, []int{8}},
			"cache-off":   {markingClient{path: messages, model: claude, mark: ephemeral, resends: true, fromEnd: 2, window: "cache=false"}, []int{8}},
			"ours-stay":   {markingClient{path: messages, model: claude, mark: ephemeral, resends: true, fromEnd: 4}, []int{8, 10}},
			"only-new":    {markingClient{path: chat, model: claude, mark: ephemeral}, []int{4, 6, 8, 10}},
			"beside-tool": {markingClient{path: chat, model: claude, mark: ephemeral, fields: markedTool(ephemeral)}, []int{6, 8, 10}},
			"automatic":   {markingClient{path: messages, model: claude, mark: ephemeral, fields: ephemeral}, []int{6, 8, 10}},
			"implicit":    {markingClient{path: responses, model: newGPT, mark: explicit}, []int{6, 8, 10}},
		} {
			c.id = id
			g.billCalls()
			for range 6 {
				require.Equal(t, 1, c.ask(g, "Go on."), id)
			}
			require.Len(t, g.Last().List(), 11, id)
			require.Equal(t, c.want, g.markedMessages(), id)
		}
	})
}

func TestMarksGoBeforeHistory(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		g.chatOf("u7", "earlier", "A-19")
		for id, c := range map[string]struct {
			markingClient
			calls []int
		}{
			"stored":      {markingClient{path: chat, model: "production"}, []int{3, 1, 1}},
			"known-model": {markingClient{path: responses, model: oldGPT}, []int{1, 1, 1}},
			"recall":      {markingClient{path: responses, model: newGPT, window: withRecall}, []int{3, 1, 1}},
			"resent":      {markingClient{path: chat, model: "production", mark: explicit, resends: true, fromEnd: 2}, []int{3, 1, 1}},
		} {
			g.Intercept(nil)
			earlier := markingClient{id: id, path: c.path, model: newGPT, mark: explicit}
			earlier.ask(g, "FIRST")
			c.id, c.history = id, earlier.history
			g.reject(400, "Unknown parameter.", containing("prompt_cache_breakpoint"))
			for turn, calls := range c.calls {
				require.Equal(t, calls, c.ask(g, fmt.Sprintf("Which locker code, %d?", turn)), "%s, turn %d", id, turn)
				require.Len(t, g.Last().List(), 3+2*turn, id)
				require.Equal(t, c.window != "", strings.Contains(g.body(), "quotations"), id)
			}
		}
		marked := docsOf(t, `{"role":"user","content":[{"type":"text","text":"a","prompt_cache_breakpoint":{"mode":"explicit"}}]}`)
		require.Equal(t, 400, g.try(chat, "stored", doc{"messages": marked}).Status, "the client learns of its own mistake")
	})
}

func TestAnotherRejectionCostsNoMarks(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		for path, model := range map[string]string{chat: newGPT, messages: claude} {
			c := markingClient{id: model, path: path, model: model, window: "recall_tokens=300"}
			stored := docsOf(t, `{"role":"user","content":[{"type":"image_url","image_url":{"url":"https://example.com/expired.png"}}]}`)
			g.OK("PUT", contextPath(c.id), doc{"metadata": doc{"user": "u7"}})
			g.OK("POST", contextPath(c.id)+"/messages", doc{"messages": append(stored, assistant("A cat."))})
			g.reject(400, "Error while downloading.", containing("expired.png"))
			for turn := range 4 {
				c.ask(g, fmt.Sprint("Question ", turn))
				require.Contains(t, g.body(), "A cat.")
				require.NotEmpty(t, g.markedMessages(), "%s, turn %d", path, turn)
			}
		}
	})
}

func TestPassingFaultsCostNoMarks(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		c := markingClient{id: "c", path: chat, model: newGPT, window: withRecall}
		c.ask(g, "a")
		for _, question := range []string{"b", "c"} {
			g.Next(testnode.FailWith(400, `{"error":{"message":"Timeout while downloading."}}`))
			c.ask(g, question)
		}
		c.ask(g, "d")
		require.Equal(t, []int{2, 4}, g.markedMessages())
	})
}

func TestErrorsThatNameMarks(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		g.reject(500, "cannot convert prompt_cache_breakpoint", containing("prompt_cache_breakpoint"))
		c := markingClient{id: "c", path: chat, model: newGPT, window: withRecall}
		for turn, calls := range []int{1, 2, 1, 1} {
			require.Equal(t, calls, c.ask(g, fmt.Sprint(turn)))
		}

		// This proxy adds a mark of its own.
		g.reject(400, "A maximum of 4 blocks with cache_control", func(body string) bool { return strings.Count(body, "cache_control") > 3 })
		for turn := range 6 {
			g.sendInput(chat, "proxy", "auto", doc{"role": "user", "content": fmt.Sprint(turn), "cache_control": ephemeral["cache_control"]})
			require.Contains(t, g.markedMessages(), 2*turn)
		}
	})
}

func TestToolLoopWithRecallCachesItsQuestion(t *testing.T) {
	withGateway(t, nil, func(t *testing.T, g *rig) {
		g.chatOf("u7", "earlier", "A-19")
		g.billCalls()
		c := markingClient{id: "c", path: messages, model: claude, window: withRecall, fields: doc{"system": "Be brief.", "tools": []doc{{"name": "look"}}}}
		for turn := range 3 {
			c.ask(g, fmt.Sprintf("Which locker code, %d?", turn))
		}
		require.Equal(t, []int{1, 3, 4}, g.markedMessages())
	})
}
