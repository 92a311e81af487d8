package testnode

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// AnthropicAPI is Anthropic's Messages.
var AnthropicAPI = &API{
	Name: "anthropic", Path: Messages, LastEvent: "message_stop",
	Encode: encodeAnthropic, decode: decodeAnthropic, reply: replyAnthropic,
	tooLong: func(tokens, limit int) Doc {
		return errorBody(fmt.Sprintf("prompt is too long: %d tokens > %d maximum", tokens, limit))
	},
}

func anthropicBlocks(m Message) (blocks []Doc) {
	if m.Role == "tool" {
		return []Doc{{"type": "tool_result", "tool_use_id": m.CallID, "content": m.Text}}
	}
	if m.Thought != "" {
		blocks = append(blocks, Doc{"type": "thinking", "thinking": m.Thought, "signature": signatureOf(m.Thought)})
	}
	if m.Text != "" {
		blocks = append(blocks, Doc{"type": "text", "text": m.Text})
	}
	for _, call := range m.Calls {
		// The input is an object in this API, so a call that was cut short has an empty one.
		input := Doc{}
		_ = json.Unmarshal([]byte(call.Arguments), &input)
		blocks = append(blocks, Doc{"type": "tool_use", "id": call.ID, "name": call.Name, "input": input})
	}
	return blocks
}

func encodeAnthropic(history []Message, tools []string) Doc {
	body := Doc{"max_tokens": ReplyTokens}
	var messages, functions []Doc
	for i, m := range history {
		switch {
		case m.Role == "system":
			body["system"] = m.Text
		case m.Role == "tool" && history[i-1].Role == "tool":
			// The results of parallel calls share one message.
			last := messages[len(messages)-1]
			last["content"] = append(docs(last["content"]), anthropicBlocks(m)...)
		case m.Role == "tool":
			messages = append(messages, Doc{"role": "user", "content": anthropicBlocks(m)})
		default:
			messages = append(messages, Doc{"role": m.Role, "content": anthropicBlocks(m)})
		}
	}
	body["messages"] = messages
	for _, name := range tools {
		functions = append(functions, Doc{"name": name, "description": toolDescription, "input_schema": toolSchema})
		body["tools"] = functions
	}
	return body
}

func decodeAnthropic(body Doc, _ map[string]Doc) (messages []Message, err error) {
	if strings.Count(JSON(body), `"cache_control"`) > 4 {
		return nil, errors.New("the request has more than four cache breakpoints")
	}
	if body["system"] != nil {
		messages = append(messages, Message{Role: "system", Text: textOf(body["system"])})
	}
	for i, item := range docs(body["messages"]) {
		m := Message{Role: str(item["role"]), Text: textOf(item["content"])}
		if m.Role != "user" && (i == 0 || m.Role != "assistant") {
			return nil, fmt.Errorf("message %d has the role %q", i, m.Role)
		}
		results := 0
		for j, block := range docs(item["content"]) {
			switch block["type"] {
			case "thinking":
				if block["signature"] == signatureOf(str(block["thinking"])) {
					m.Thought = str(block["thinking"])
				}
			case "tool_use":
				m.Calls = append(m.Calls, ToolCall{str(block["id"]), str(block["name"]), JSON(block["input"])})
			case "tool_result":
				if j != results {
					return nil, fmt.Errorf("message %d has a tool result after other content", i)
				}
				results++
				messages = append(messages, Message{Role: "tool", Text: textOf(block["content"]), CallID: str(block["tool_use_id"])})
			}
		}
		switch {
		case m.content() != "":
			messages = append(messages, m)
		case results == 0:
			return nil, fmt.Errorf("message %d is empty", i)
		}
	}
	return messages, nil
}

func replyAnthropic(x *Exchange) (whole Doc, events []Doc) {
	stop := "end_turn"
	switch {
	case x.reply.cutShort():
		stop = "max_tokens"
	case len(x.reply.Calls) > 0:
		stop = "tool_use"
	}
	blocks := append([]Doc{}, anthropicBlocks(x.reply)...)
	usage := Doc{
		"input_tokens": x.Tokens - x.Bill.Read - x.Bill.Written, "output_tokens": 10,
		"cache_read_input_tokens": x.Bill.Read, "cache_creation_input_tokens": x.Bill.Written,
	}
	head := Doc{"id": "msg_" + x.id, "type": "message", "role": "assistant", "model": x.body["model"], "content": []Doc{}, "usage": usage}
	events = append(events, Doc{"type": "message_start", "message": head})
	for i, block := range blocks {
		start := Doc{"type": "text", "text": ""}
		delta := Doc{"type": "text_delta", "text": block["text"]}
		if block["type"] == "tool_use" {
			start = With(block, Doc{"input": Doc{}})
			delta = Doc{"type": "input_json_delta", "partial_json": JSON(block["input"])}
		}
		if block["type"] == "thinking" {
			start = Doc{"type": "thinking", "thinking": "", "signature": ""}
			delta = Doc{"type": "thinking_delta", "thinking": block["thinking"]}
		}
		events = append(events,
			Doc{"type": "content_block_start", "index": i, "content_block": start},
			Doc{"type": "content_block_delta", "index": i, "delta": delta})
		if block["type"] == "thinking" {
			signature := Doc{"type": "signature_delta", "signature": block["signature"]}
			events = append(events, Doc{"type": "content_block_delta", "index": i, "delta": signature})
		}
		events = append(events, Doc{"type": "content_block_stop", "index": i})
	}
	events = append(events, Doc{"type": "message_delta", "delta": Doc{"stop_reason": stop}, "usage": usage}, Doc{"type": "message_stop"})
	return With(head, Doc{"content": blocks, "stop_reason": stop}), events
}
