package agents

import (
	"errors"
	"fmt"
)

// responses is OpenAI's Responses.
var responses = &protocol{
	name: "responses", path: "/v1/responses", lastEvent: `"output_tokens"`,
	encode: encodeResponses, decode: decodeResponses, reply: replyResponses, tooLong: tooLongOpenAI,
}

func callItem(call toolCall) doc {
	return doc{"type": "function_call", "call_id": call.id, "name": call.name, "arguments": call.arguments}
}

func encodeResponses(history []message, tools []string) doc {
	body := doc{"max_output_tokens": replyTokens}
	var input, functions []any
	for _, m := range history {
		switch {
		case m.items != nil:
			input = append(input, m.items...)
		case m.role == "system":
			body["instructions"] = m.text
		case m.role == "tool":
			input = append(input, doc{"type": "function_call_output", "call_id": m.callID, "output": m.text})
		default:
			if m.text != "" {
				input = append(input, doc{"role": m.role, "content": m.text})
			}
			for _, call := range m.calls {
				input = append(input, callItem(call))
			}
		}
	}
	body["input"] = input
	for _, name := range tools {
		functions = append(functions, doc{"type": "function", "name": name, "description": toolDescription, "parameters": toolSchema})
		body["tools"] = functions
	}
	return body
}

func decodeResponses(body doc, stored map[string]doc) (messages []message, err error) {
	if body["previous_response_id"] != nil || body["conversation"] != nil {
		return nil, errors.New("the provider has no such response or conversation")
	}
	if body["instructions"] != nil {
		messages = append(messages, message{role: "system", text: str(body["instructions"])})
	}
	if text, ok := body["input"].(string); ok {
		messages = append(messages, message{role: "user", text: text})
	}
	seen := map[string]bool{}
	for _, item := range docs(body["input"]) {
		id := str(item["id"])
		if id != "" && seen[id] {
			return nil, fmt.Errorf("two items have the id %q", id)
		}
		seen[id] = true
		if item["type"] == "item_reference" {
			item = stored[id]
		}
		switch {
		case item["type"] == "function_call":
			// A call belongs to the reply that the items before it have begun.
			if len(messages) == 0 || messages[len(messages)-1].role != "assistant" {
				messages = append(messages, message{role: "assistant"})
			}
			reply := &messages[len(messages)-1]
			reply.calls = append(reply.calls, toolCall{str(item["call_id"]), str(item["name"]), str(item["arguments"])})
		case item["type"] == "function_call_output":
			messages = append(messages, message{role: "tool", text: textOf(item["output"]), callID: str(item["call_id"])})
		case item["role"] == "developer":
			messages = append(messages, message{role: "system", text: textOf(item["content"])})
		case item["role"] != nil:
			messages = append(messages, message{role: str(item["role"]), text: textOf(item["content"])})
		default:
			return nil, fmt.Errorf("the item %q is unknown: %s", id, jsonText(item))
		}
	}
	return messages, nil
}

func replyResponses(x *exchange) (whole doc, events []doc) {
	head := doc{"id": "resp_" + x.id, "object": "response", "created_at": 1, "model": x.body["model"], "status": "in_progress", "output": []doc{}}
	emit := func(kind string, fields doc) {
		events = append(events, with(fields, doc{"type": "response." + kind, "sequence_number": len(events)}))
	}
	emit("created", doc{"response": head})
	var output []doc
	if x.reply.text != "" {
		part := doc{"type": "output_text", "text": x.reply.text, "annotations": []doc{}}
		item := doc{"type": "message", "id": "msg_" + x.id, "role": "assistant", "status": "completed", "content": []doc{part}}
		at := doc{"item_id": item["id"], "output_index": 0, "content_index": 0}
		emit("output_item.added", doc{"output_index": 0, "item": with(item, doc{"status": "in_progress", "content": []doc{}})})
		emit("content_part.added", with(at, doc{"part": with(part, doc{"text": ""})}))
		emit("output_text.delta", with(at, doc{"delta": x.reply.text}))
		emit("output_item.done", doc{"output_index": 0, "item": item})
		output = append(output, item)
	}
	for i, call := range x.reply.calls {
		item := with(callItem(call), doc{"id": fmt.Sprintf("fc_%s%d", x.id, i), "status": "completed"})
		at := doc{"output_index": len(output)}
		emit("output_item.added", with(at, doc{"item": with(item, doc{"status": "in_progress", "arguments": ""})}))
		emit("function_call_arguments.delta", with(at, doc{"item_id": item["id"], "delta": call.arguments}))
		emit("output_item.done", with(at, doc{"item": item}))
		output = append(output, item)
	}
	usage := doc{"input_tokens": x.tokens, "output_tokens": 10, "total_tokens": x.tokens + 10}
	whole = with(head, doc{"status": "completed", "output": output, "usage": usage})
	if x.reply.cutShort() {
		whole["status"] = "incomplete"
		whole["incomplete_details"] = doc{"reason": "max_output_tokens"}
	}
	emit(str(whole["status"]), doc{"response": whole})
	return whole, events
}
