package unusual

import (
	"fmt"
	"regexp"
	"strings"
)

// shape is the template of a message, without its braces. These placeholders are filled in:
//
//	TEXT           a JSON string, which may be empty or long
//	ID(name)       the field name with a call id and a comma, or nothing
//	MANY<a|b|...>  a list of parts, each one of the alternatives
type shape string

// Parts that several shapes have.
const (
	textPart     = `{"type":"text","text":TEXT}`
	thinkingPart = `{"type":"thinking","thinking":TEXT,"signature":"s"}`
	toolUse      = `{"type":"tool_use",ID(id)"name":"f","input":{}}`
	toolResult   = `{"type":"tool_result",ID(tool_use_id)"content":TEXT}`
	chatCall     = `{ID(id)"type":"function","function":{"name":"f","arguments":"{}"}}`
	itemCall     = `"type":"function_call",ID(call_id)"name":"f","arguments":"{}"`
	itemOutput   = `"type":"function_call_output",ID(call_id)"output":TEXT`
	itemThought  = `"type":"reasoning","summary":[],"encrypted_content":"e"`
	uiStep       = `{"type":"tool-f",ID(toolCallId)"state":"output-available","input":{},"output":TEXT}`
	uiOpenCall   = `{"type":"dynamic-tool","toolName":"f",ID(toolCallId)"state":"input-available","input":{}}`
	langCall     = `{"name":"f",ID(id)"args":{}}`
	unknownPart  = `{"type":"mine",ID(about)"value":TEXT}`
	image        = `"data:image/png;base64,iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJ"`
)

// plainShapes are in every sequence.
func plainShapes() []shape {
	return []shape{`"role":"user","content":TEXT`, `"role":"assistant","content":TEXT`}
}

// firstShapes are those of state machine version 0, which requires a role and typed parts.
func firstShapes() []shape {
	const call, result = `{"type":"tool_call",ID(id)"name":"f"}`, `{"type":"tool_result",ID(id)"output":TEXT}`
	return []shape{
		`"role":"user","parts":[` + textPart + `]`,
		`"role":"system","parts":[` + textPart + `]`,
		`"role":"assistant","parts":[MANY<` + call + `|{"type":"reasoning","text":TEXT}|` + textPart + `>]`,
		`"role":"tool","parts":[MANY<` + result + `>]`,
		`"role":"user","parts":[MANY<` + toolResult + `|` + toolUse + `|` + uiStep + `|` + unknownPart + `>]`,
	}
}

// shapes returns a template for each shape in docs/messages.md, and some mixtures of them.
func shapes() []shape {
	return []shape{
		`"role":"user","content":TEXT`,
		`"role":"system","content":TEXT`,
		`"role":"developer","content":[MANY<` + textPart + `>]`,
		`"role":"user","content":[MANY<` + textPart + `|{"type":"image_url","image_url":{"url":` + image + `}}>]`,

		// Chat Completions, and Mistral's and Ollama's variants.
		`"role":"assistant","content":null,"tool_calls":[MANY<` + chatCall + `>]`,
		`"role":"assistant","content":TEXT,"reasoning_content":TEXT,"tool_calls":[MANY<` + chatCall + `>]`,
		`"role":"tool",ID(tool_call_id)"content":TEXT`,
		`"role":"assistant","content":null,"function_call":{"name":"f","arguments":"{}"}`,
		`"role":"function","name":"f","content":TEXT`,
		`"role":"assistant","content":null,"refusal":TEXT`,
		`"role":"assistant","content":"","toolCalls":[MANY<` + chatCall + `>]`,
		`"role":"assistant","content":"","thinking":TEXT,"tool_calls":[MANY<{"function":{"name":"f","arguments":{}}}>]`,

		// Responses, and the OpenAI Agents SDK.
		itemCall,
		itemOutput,
		itemThought,
		`"type":"message","role":"assistant","content":[{"type":"output_text","text":TEXT}]`,
		`"type":"compaction","encrypted_content":"e"`,
		`"type":"web_search_call","status":"completed"`,
		`"type":"mcp_approval_response",ID(approval_request_id)"approve":true`,
		`"type":"function_call_result",ID(callId)"name":"f","output":{"type":"text","text":TEXT}`,
		`"role":"assistant","parts":[MANY<{"id":"fc_1",` + itemCall + `}|{"id":"rs_1",` + itemThought + `}|{` + itemOutput + `}>]`,

		// Anthropic.
		`"role":"assistant","content":[` + thinkingPart + `,MANY<` + toolUse + `>]`,
		`"role":"assistant","content":[MANY<` + toolUse + `|` + textPart + `|` + thinkingPart + `>]`,
		`"role":"assistant","content":[` + thinkingPart + `]`,
		`"role":"user","content":[MANY<` + toolResult + `>]`,
		`"role":"user","content":[MANY<` + toolResult + `|` + textPart + `>]`,
		`"role":"assistant","content":[MANY<{"type":"server_tool_use",ID(id)"name":"web_search","input":{}}|` +
			`{"type":"web_search_tool_result",ID(tool_use_id)"content":[]}|` + toolUse + `>]`,
		`"role":"assistant","content":[MANY<{"type":"compaction","content":TEXT}|` + textPart + `|` + toolUse + `>]`,

		// Gemini, whose calls need no id, and Bedrock.
		`"role":"model","parts":[MANY<{"functionCall":{ID(id)"name":"f","args":{}}}|{"functionCall":{"name":"g","args":{}}}|` +
			`{"text":TEXT,"thought":true}>]`,
		`"role":"user","parts":[MANY<{"functionResponse":{ID(id)"name":"f","response":{"output":TEXT}}}|` +
			`{"functionResponse":{"name":"g","response":{}}}>]`,
		`"role":"assistant","content":[MANY<{"toolUse":{ID(toolUseId)"name":"f","input":{}}}|{"text":TEXT}|` +
			`{"reasoningContent":{"reasoningText":{"text":TEXT,"signature":"s"}}}>]`,
		`"role":"user","content":[MANY<{"toolResult":{ID(toolUseId)"content":[{"text":TEXT}]}}|{"cachePoint":{"type":"default"}}>]`,

		// The AI SDK: UI messages, those of version 4, and model messages.
		`"role":"assistant","parts":[{"type":"step-start"},MANY<` + uiStep + `>]`,
		`"role":"assistant","parts":[MANY<` + uiStep + `|` + uiOpenCall + `|{"type":"reasoning","text":TEXT}>,` + textPart + `]`,
		`"role":"assistant","content":TEXT,"toolInvocations":[MANY<{"state":"result",ID(toolCallId)"toolName":"f","args":{},"result":TEXT}|` +
			`{"state":"call",ID(toolCallId)"toolName":"f","args":{}}>]`,
		`"role":"assistant","content":[MANY<{"type":"tool-call",ID(toolCallId)"toolName":"f","input":{}}|` +
			`{"type":"tool-approval-request",ID(toolCallId)"approvalId":"a"}>]`,
		`"role":"tool","content":[MANY<{"type":"tool-result",ID(toolCallId)"toolName":"f","output":{"type":"text","value":TEXT}}|` +
			`{"type":"tool-approval-response","approvalId":"a","approved":false}>]`,

		// LangChain, and the records of our LangGraph savers.
		`"type":"human","content":TEXT`,
		`"type":"ai","data":{"content":[MANY<` + toolUse + `|` + textPart + `>],"tool_calls":[MANY<` + langCall + `>]}`,
		`"lc":1,"type":"constructor","id":["langchain","schema","messages","ToolMessage"],"kwargs":{ID(tool_call_id)"content":TEXT}`,
		`"role":"langgraph","parts":[{"type":"json","data":TEXT}]`,

		// Neutral parts, wrapped blocks, and shapes that the server does not know.
		`"role":"assistant","parts":[MANY<{"type":"tool_call",ID(id)"name":"f"}|{"type":"reasoning","text":TEXT}|` + textPart + `>]`,
		`"role":"tool","parts":[MANY<{"type":"tool_result",ID(id)"output":TEXT}>]`,
		`"role":"assistant","parts":[MANY<{"type":"toolUse","toolUse":{ID(toolUseId)"name":"f","input":{}}}|` + chatCall + `>]`,
		`"role":"assistant","parts":[MANY<` + unknownPart + `>]`,
		`"role":"narrator",ID(about)"body":TEXT`,

		// Any part under any role.
		`"role":"system","content":[MANY<` + toolUse + `|` + toolResult + `|` + textPart + `>]`,
		`"role":"user","content":[MANY<` + toolUse + `|` + thinkingPart + `|` + toolResult + `|` + unknownPart + `>]`,
		`"role":"assistant","parts":[MANY<` + toolResult + `|` + toolUse + `|` + uiStep + `|` + textPart + `>]`,
	}
}

var placeholder = regexp.MustCompile(`TEXT|ID\(\w+\)|MANY<[^>]*>`)

// fill replaces the placeholders of a template.
func (g *Generator) fill(template string) string {
	return placeholder.ReplaceAllStringFunc(template, func(found string) string {
		if field, ok := strings.CutPrefix(found, "ID("); ok {
			return g.callID(strings.TrimSuffix(field, ")"))
		}
		if list, ok := strings.CutPrefix(found, "MANY<"); ok {
			return g.parts(strings.Split(strings.TrimSuffix(list, ">"), "|"))
		}
		return g.text()
	})
}

func (g *Generator) callID(field string) string {
	if g.oneIn(10) {
		return ""
	}
	return fmt.Sprintf(`%q:"c%d",`, field, g.src.IntN(g.callIDs))
}

func (g *Generator) parts(alternatives []string) string {
	parts := make([]string, 1+g.src.IntN(g.width))
	for i := range parts {
		parts[i] = g.fill(pick(g, alternatives...))
	}
	return strings.Join(parts, ",")
}

func (g *Generator) text() string {
	// Long texts in wide messages would only make the sequence slow.
	if g.padding > 0 && g.oneIn(4*g.width) {
		return `"` + strings.Repeat("pad ", g.padding/4) + `"`
	}
	return pick(g, `"a"`, `"two words"`, `"naïve 😀 text"`, `"`+strings.Repeat("word ", 20)+`"`, `"b"`, `""`, `" \n"`)
}

// Body returns a message without an id and without a token count.
func (g *Generator) Body() string {
	if g.version == 0 {
		return "{" + g.fill(string(pick(g, firstShapes()...))) + "}"
	}
	return "{" + g.fill(string(pick(g, g.shapes...))) + "}"
}

// Tokens returns a token count for a message. ok is false if the server is to count.
func (g *Generator) Tokens() (tokens uint32, ok bool) {
	count := pick(g, g.counts...)
	return uint32(max(count, 0)), count != counted
}

// message returns a message with this id, unless the id is empty or the shape uses that field.
func (g *Generator) message(id string) string {
	message := strings.TrimSuffix(g.Body(), "}")
	if id != "" && !strings.HasPrefix(message, `{"lc"`) {
		message += fmt.Sprintf(`,"id":%q`, id)
	}
	if tokens, ok := g.Tokens(); ok {
		message += fmt.Sprintf(`,"token_count":%d`, tokens)
	}
	return message + "}"
}

// newID returns the id of a new message: mostly a fresh one, sometimes a repeated one or none.
func (g *Generator) newID() string {
	switch {
	case g.oneIn(8):
		return ""
	case g.oneIn(12):
		return g.oldID()
	}
	g.messages++
	return fmt.Sprintf("m%d", g.messages)
}

// oldID returns an id that was handed out before, often a recent one.
func (g *Generator) oldID() string {
	return fmt.Sprintf("m%d", g.upTo(g.messages))
}

// upTo returns a number from 1 to last, often one near either end.
func (g *Generator) upTo(last int) int {
	last = max(last, 1)
	switch g.src.IntN(4) {
	case 0:
		return last - g.src.IntN(min(last, 3))
	case 1:
		return 1 + g.src.IntN(min(last, 3))
	}
	return 1 + g.src.IntN(last)
}

// list returns the JSON array of n messages with ids from id.
func (g *Generator) list(n int, id func() string) string {
	messages := make([]string, n)
	for i := range messages {
		messages[i] = g.message(id())
	}
	return "[" + strings.Join(messages, ",") + "]"
}
