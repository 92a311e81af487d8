package agents

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
)

// anthropic is Anthropic's Messages.
var anthropic = &protocol{
	name: "anthropic", path: "/v1/messages", lastEvent: "message_stop",
	encode: encodeAnthropic, decode: decodeAnthropic, reply: replyAnthropic,
	tooLong: func(tokens, limit int) doc {
		return errorBody(fmt.Sprintf("prompt is too long: %d tokens > %d maximum", tokens, limit))
	},
}

func anthropicBlocks(m message) (blocks []doc) {
	if m.role == "tool" {
		return []doc{{"type": "tool_result", "tool_use_id": m.callID, "content": m.text}}
	}
	if m.text != "" {
		blocks = append(blocks, doc{"type": "text", "text": m.text})
	}
	for _, call := range m.calls {
		// The input is an object in this API, so a call that was cut short has an empty one.
		input := doc{}
		_ = json.Unmarshal([]byte(call.arguments), &input)
		blocks = append(blocks, doc{"type": "tool_use", "id": call.id, "name": call.name, "input": input})
	}
	return blocks
}

func encodeAnthropic(history []message, tools []string) doc {
	body := doc{"max_tokens": replyTokens}
	var messages, functions []doc
	for i, m := range history {
		switch {
		case m.role == "system":
			body["system"] = m.text
		case m.role == "tool" && history[i-1].role == "tool":
			// The results of parallel calls share one message.
			last := messages[len(messages)-1]
			last["content"] = append(docs(last["content"]), anthropicBlocks(m)...)
		case m.role == "tool":
			messages = append(messages, doc{"role": "user", "content": anthropicBlocks(m)})
		default:
			messages = append(messages, doc{"role": m.role, "content": anthropicBlocks(m)})
		}
	}
	body["messages"] = messages
	for _, name := range tools {
		functions = append(functions, doc{"name": name, "description": toolDescription, "input_schema": toolSchema})
		body["tools"] = functions
	}
	return body
}

func decodeAnthropic(body doc, _ map[string]doc) (messages []message, err error) {
	if strings.Count(jsonText(body), `"cache_control"`) > 4 {
		return nil, errors.New("the request has more than four cache breakpoints")
	}
	if body["system"] != nil {
		messages = append(messages, message{role: "system", text: textOf(body["system"])})
	}
	for i, item := range docs(body["messages"]) {
		m := message{role: str(item["role"]), text: textOf(item["content"])}
		if m.role != "user" && (i == 0 || m.role != "assistant") {
			return nil, fmt.Errorf("message %d has the role %q", i, m.role)
		}
		results := 0
		for j, block := range docs(item["content"]) {
			switch block["type"] {
			case "tool_use":
				m.calls = append(m.calls, toolCall{str(block["id"]), str(block["name"]), jsonText(block["input"])})
			case "tool_result":
				if j != results {
					return nil, fmt.Errorf("message %d has a tool result after other content", i)
				}
				results++
				messages = append(messages, message{role: "tool", text: textOf(block["content"]), callID: str(block["tool_use_id"])})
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

func replyAnthropic(x *exchange) (whole doc, events []doc) {
	stop := "end_turn"
	switch {
	case x.reply.cutShort():
		stop = "max_tokens"
	case len(x.reply.calls) > 0:
		stop = "tool_use"
	}
	blocks := anthropicBlocks(x.reply)
	usage := doc{"input_tokens": x.tokens, "output_tokens": 10}
	head := doc{"id": "msg_" + x.id, "type": "message", "role": "assistant", "model": x.body["model"], "content": []doc{}, "usage": usage}
	events = append(events, doc{"type": "message_start", "message": head})
	for i, block := range blocks {
		start := doc{"type": "text", "text": ""}
		delta := doc{"type": "text_delta", "text": block["text"]}
		if block["type"] == "tool_use" {
			start = with(block, doc{"input": doc{}})
			delta = doc{"type": "input_json_delta", "partial_json": jsonText(block["input"])}
		}
		events = append(events,
			doc{"type": "content_block_start", "index": i, "content_block": start},
			doc{"type": "content_block_delta", "index": i, "delta": delta},
			doc{"type": "content_block_stop", "index": i})
	}
	events = append(events, doc{"type": "message_delta", "delta": doc{"stop_reason": stop}, "usage": usage}, doc{"type": "message_stop"})
	return with(head, doc{"content": blocks, "stop_reason": stop}), events
}
