// Package convtest makes conversations in the message formats of all providers, and checks windows
// of them by the providers' rules. It is for tests, and shares no code with what they test.
package convtest

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// Shapes are the message formats that New knows.
func Shapes() []string {
	return []string{"openai", "responses", "responses-parts", "anthropic", "gemini", "bedrock", "ai-sdk", "ai-sdk-model", "fastpaca"}
}

// conversation writes messages of one shape.
type conversation struct {
	rng   *rand.Rand
	shape string
	out   []string
	calls int
	rich  bool
}

// New returns a conversation of some exchanges: parallel and sequential tool calls, reasoning,
// media, calls that were given up, and empty answers. Each message is a JSON object as a client
// sends it.
func New(rng *rand.Rand, shape string, exchanges int) []string {
	c := &conversation{rng: rng, shape: shape}
	return c.write(exchanges)
}

// Rich is New with the tools that each provider has of its own: some run at the provider, some wait
// for an approval, and some have calls and results of another type.
func Rich(rng *rand.Rand, shape string, exchanges int) []string {
	c := &conversation{rng: rng, shape: shape, rich: true}
	return c.write(exchanges)
}

func (c *conversation) write(exchanges int) []string {
	rng := c.rng
	for range rng.IntN(3) {
		c.add(`{"role":"system","%s":[%s]}`, c.list(), c.text("Be kind."))
	}
	for i := range exchanges {
		c.user()
		for range rng.IntN(4) {
			c.step(1 + rng.IntN(3)*rng.IntN(2))
			if c.rich {
				c.special()
			}
		}
		switch rng.IntN(8) {
		case 0:
			if i < exchanges-1 {
				c.model(false, c.call(c.id())) // the user went on before its result came
			}
		case 1:
			c.model(false, c.text(""))
		case 2: // the user asks again
		default:
			c.answer()
		}
	}
	return c.out
}

func (c *conversation) add(format string, args ...any) {
	c.out = append(c.out, fmt.Sprintf(format, args...))
}

func (c *conversation) words() string { return strings.Repeat("word ", 1+c.rng.IntN(12)) }

func (c *conversation) id() string {
	c.calls++
	return fmt.Sprintf("call_%d", c.calls)
}

// list is the member that holds the parts.
func (c *conversation) list() string {
	switch c.shape {
	case "gemini", "ai-sdk", "fastpaca", "responses-parts":
		return "parts"
	}
	return "content"
}

func (c *conversation) text(s string) string {
	if c.shape == "gemini" || c.shape == "bedrock" {
		return fmt.Sprintf(`{"text":"%s"}`, s)
	}
	return fmt.Sprintf(`{"type":"text","text":"%s"}`, s)
}

func (c *conversation) user() {
	parts := c.text("Question " + c.words())
	if c.rng.IntN(5) == 0 {
		parts += "," + map[string]string{
			"openai":          `{"type":"image_url","image_url":{"url":"https://example.com/a.png"}}`,
			"responses":       `{"type":"input_image","image_url":"https://example.com/a.png"}`,
			"responses-parts": `{"type":"input_image","image_url":"https://example.com/a.png"}`,
			"anthropic":       `{"type":"image","source":{"type":"url","url":"https://example.com/a.png"}}`,
			"gemini":          `{"fileData":{"fileUri":"https://example.com/a.png"}}`,
			"bedrock":         `{"image":{"format":"png","source":{"bytes":"aGk="}}}`,
			"ai-sdk":          `{"type":"file","mediaType":"image/png","url":"https://example.com/a.png"}`,
			"ai-sdk-model":    `{"type":"image","image":"https://example.com/a.png"}`,
			"fastpaca":        `{"type":"image","url":"https://example.com/a.png"}`,
		}[c.shape]
	}
	c.add(`{"role":"user","%s":[%s]}`, c.list(), parts)
}

// call is a part that calls a tool; for ai-sdk a call that still runs.
func (c *conversation) call(id string) string {
	return fmt.Sprintf(map[string]string{
		"openai":          `{"id":"%s","type":"function","function":{"name":"look","arguments":"{}"}}`,
		"responses":       `"type":"function_call","call_id":"%s","name":"look","arguments":"{}"`,
		"responses-parts": `{"type":"function_call","call_id":"%s","name":"look","arguments":"{}"}`,
		"anthropic":       `{"type":"tool_use","id":"%s","name":"look","input":{}}`,
		"gemini":          `{"functionCall":{"name":"look","args":{"n":"%s"}}}`,
		"bedrock":         `{"toolUse":{"toolUseId":"%s","name":"look","input":{}}}`,
		"ai-sdk":          `{"type":"tool-search_results","toolCallId":"%s","state":"input-available","input":{}}`,
		"ai-sdk-model":    `{"type":"tool-call","toolCallId":"%s","toolName":"look","input":{}}`,
		"fastpaca":        `{"type":"tool_call","id":"%s","name":"look","arguments":"{}"}`,
	}[c.shape], id)
}

func (c *conversation) result(id string) string {
	return fmt.Sprintf(map[string]string{
		"responses-parts": `{"type":"function_call_output","call_id":"%s","output":"%s"}`,
		"anthropic":       `{"type":"tool_result","tool_use_id":"%s","content":"%s"}`,
		"gemini":          `{"functionResponse":{"name":"look","response":{"n":"%s","x":"%s"}}}`,
		"bedrock":         `{"toolResult":{"toolUseId":"%s","content":[{"text":"%s"}]}}`,
		"ai-sdk":          `{"type":"tool-search_results","toolCallId":"%s","state":"output-available","input":{},"output":"%s"}`,
		"ai-sdk-model":    `{"type":"tool-result","toolCallId":"%s","toolName":"look","output":{"type":"text","value":"%s"}}`,
		"fastpaca":        `{"type":"tool_result","tool_call_id":"%s","output":"%s"}`,
	}[c.shape], id, c.words())
}

func (c *conversation) reasoning() string {
	return map[string]string{
		"responses":       `"type":"reasoning","summary":[],"encrypted_content":"gAAA"`,
		"responses-parts": `{"type":"reasoning","summary":[],"encrypted_content":"gAAA"}`,
		"anthropic":       `{"type":"thinking","thinking":"Hm.","signature":"c2ln"}`,
		"gemini":          `{"text":"Hm.","thought":true}`,
		"bedrock":         `{"reasoningContent":{"reasoningText":{"text":"Hm."}}}`,
		"ai-sdk":          `{"type":"reasoning","text":"Hm."}`,
		"ai-sdk-model":    `{"type":"reasoning","text":"Hm."}`,
		"fastpaca":        `{"type":"reasoning","text":"Hm."}`,
	}[c.shape]
}

// model adds an answer of the model, with reasoning or not.
func (c *conversation) model(think bool, parts ...string) {
	role := "assistant"
	switch c.shape {
	case "gemini":
		role = "model"
	case "openai":
		if strings.HasPrefix(parts[0], `{"id"`) {
			c.add(`{"role":"assistant","content":null,"tool_calls":[%s]}`, strings.Join(parts, ","))
			return
		}
		c.add(`{"role":"assistant","content":[%s]}`, strings.Join(parts, ","))
		return
	case "responses":
		if think {
			c.add(`{%s}`, c.reasoning())
		}
		for _, p := range parts {
			if strings.HasPrefix(p, "{") {
				p = `"type":"message","role":"assistant","content":[` + strings.Replace(p, `"text"`, `"output_text"`, 1) + `]`
			}
			c.add(`{%s}`, p)
		}
		return
	}
	if think {
		parts = append([]string{c.reasoning()}, parts...)
	}
	c.add(`{"role":"%s","%s":[%s]}`, role, c.list(), strings.Join(parts, ","))
}

func (c *conversation) answer() { c.model(c.rng.IntN(3) == 0, c.text("Answer "+c.words())) }

// step adds n parallel calls and their results.
func (c *conversation) step(n int) {
	var ids, calls, results []string
	for range n {
		id := c.id()
		ids, calls, results = append(ids, id), append(calls, c.call(id)), append(results, c.result(id))
	}
	think := c.rng.IntN(2) == 0
	if c.shape == "ai-sdk" {
		c.model(think, results...)
		return
	}
	c.model(think, calls...)
	switch c.shape {
	case "openai":
		for _, id := range ids {
			c.add(`{"role":"tool","tool_call_id":"%s","content":"%s"}`, id, c.words())
		}
	case "responses":
		for _, id := range ids {
			c.add(`{"type":"function_call_output","call_id":"%s","output":"%s"}`, id, c.words())
		}
	case "ai-sdk-model", "fastpaca", "responses-parts":
		if c.rng.IntN(2) == 0 {
			for _, r := range results {
				c.add(`{"role":"tool","%s":[%s]}`, c.list(), r)
			}
			return
		}
		c.add(`{"role":"tool","%s":[%s]}`, c.list(), strings.Join(results, ","))
	default:
		c.add(`{"role":"user","%s":[%s]}`, c.list(), strings.Join(results, ","))
	}
}
