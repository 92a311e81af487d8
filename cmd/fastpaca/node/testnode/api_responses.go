package testnode

import (
	"errors"
	"fmt"
)

// ResponsesAPI is OpenAI's Responses.
var ResponsesAPI = &API{
	Name: "responses", Path: Responses, LastEvent: `"output_tokens"`,
	Encode: encodeResponses, decode: decodeResponses, reply: replyResponses, tooLong: tooLongOpenAI,
}

func callItem(call ToolCall) Doc {
	return Doc{"type": "function_call", "call_id": call.ID, "name": call.Name, "arguments": call.Arguments}
}

func encodeResponses(history []Message, tools []string) Doc {
	body := Doc{"max_output_tokens": ReplyTokens}
	var input, functions []any
	for _, m := range history {
		switch {
		case m.Items != nil:
			input = append(input, m.Items...)
		case m.Role == "system":
			body["instructions"] = m.Text
		case m.Role == "tool":
			input = append(input, Doc{"type": "function_call_output", "call_id": m.CallID, "output": m.Text})
		default:
			if m.Text != "" {
				input = append(input, Doc{"role": m.Role, "content": m.Text})
			}
			for _, call := range m.Calls {
				input = append(input, callItem(call))
			}
		}
	}
	body["input"] = input
	for _, name := range tools {
		functions = append(functions, Doc{"type": "function", "name": name, "description": toolDescription, "parameters": toolSchema})
		body["tools"] = functions
	}
	return body
}

func decodeResponses(body Doc, stored map[string]Doc) (messages []Message, err error) {
	if body["previous_response_id"] != nil || body["conversation"] != nil {
		return nil, errors.New("the provider has no such response or conversation")
	}
	if body["instructions"] != nil {
		messages = append(messages, Message{Role: "system", Text: str(body["instructions"])})
	}
	if text, ok := body["input"].(string); ok {
		messages = append(messages, Message{Role: "user", Text: text})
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
		last := len(messages) - 1
		afterThought := last >= 0 && messages[last].Thought != "" && messages[last].content() == ""
		switch {
		case item["type"] == "reasoning":
			thought := textOf(item["summary"])
			if item["encrypted_content"] != signatureOf(thought) {
				return nil, fmt.Errorf("the encrypted content of %q could not be verified", id)
			}
			messages = append(messages, Message{Role: "assistant", Thought: thought})
		case item["role"] == "assistant" && afterThought:
			messages[last].Text = textOf(item["content"])
		case item["type"] == "function_call":
			// A call belongs to the reply that the items before it have begun.
			if len(messages) == 0 || messages[len(messages)-1].Role != "assistant" {
				messages = append(messages, Message{Role: "assistant"})
			}
			reply := &messages[len(messages)-1]
			reply.Calls = append(reply.Calls, ToolCall{str(item["call_id"]), str(item["name"]), str(item["arguments"])})
		case item["type"] == "function_call_output":
			messages = append(messages, Message{Role: "tool", Text: textOf(item["output"]), CallID: str(item["call_id"])})
		case item["role"] == "developer":
			messages = append(messages, Message{Role: "system", Text: textOf(item["content"])})
		case item["role"] != nil:
			messages = append(messages, Message{Role: str(item["role"]), Text: textOf(item["content"])})
		default:
			return nil, fmt.Errorf("the item %q is unknown: %s", id, JSON(item))
		}
	}
	return messages, nil
}

func replyResponses(x *Exchange) (whole Doc, events []Doc) {
	head := Doc{"id": "resp_" + x.id, "object": "response", "created_at": 1, "model": x.body["model"], "status": "in_progress", "output": []Doc{}}
	emit := func(kind string, fields Doc) {
		events = append(events, With(fields, Doc{"type": "response." + kind, "sequence_number": len(events)}))
	}
	emit("created", Doc{"response": head})
	output := []Doc{}
	if x.reply.Thought != "" {
		part := Doc{"type": "summary_text", "text": x.reply.Thought}
		item := Doc{"type": "reasoning", "id": "rs_" + x.id, "summary": []Doc{part}, "encrypted_content": signatureOf(x.reply.Thought)}
		at := Doc{"item_id": item["id"], "output_index": 0, "summary_index": 0}
		emit("output_item.added", Doc{"output_index": 0, "item": Doc{"type": "reasoning", "id": item["id"], "summary": []Doc{}}})
		emit("reasoning_summary_part.added", With(at, Doc{"part": With(part, Doc{"text": ""})}))
		emit("reasoning_summary_text.delta", With(at, Doc{"delta": x.reply.Thought}))
		emit("output_item.done", Doc{"output_index": 0, "item": item})
		output = append(output, item)
	}
	if x.reply.Text != "" {
		part := Doc{"type": "output_text", "text": x.reply.Text, "annotations": []Doc{}}
		item := Doc{"type": "message", "id": "msg_" + x.id, "role": "assistant", "status": "completed", "content": []Doc{part}}
		at := Doc{"item_id": item["id"], "output_index": len(output), "content_index": 0}
		emit("output_item.added", Doc{"output_index": len(output), "item": With(item, Doc{"status": "in_progress", "content": []Doc{}})})
		emit("content_part.added", With(at, Doc{"part": With(part, Doc{"text": ""})}))
		emit("output_text.delta", With(at, Doc{"delta": x.reply.Text}))
		emit("output_item.done", Doc{"output_index": len(output), "item": item})
		output = append(output, item)
	}
	for i, call := range x.reply.Calls {
		item := With(callItem(call), Doc{"id": fmt.Sprintf("fc_%s%d", x.id, i), "status": "completed"})
		at := Doc{"output_index": len(output)}
		emit("output_item.added", With(at, Doc{"item": With(item, Doc{"status": "in_progress", "arguments": ""})}))
		emit("function_call_arguments.delta", With(at, Doc{"item_id": item["id"], "delta": call.Arguments}))
		emit("output_item.done", With(at, Doc{"item": item}))
		output = append(output, item)
	}
	usage := Doc{"input_tokens": x.Tokens, "output_tokens": 10, "total_tokens": x.Tokens + 10, "input_tokens_details": x.cacheDetails()}
	whole = With(head, Doc{"status": "completed", "output": output, "usage": usage})
	if x.reply.cutShort() {
		whole["status"] = "incomplete"
		whole["incomplete_details"] = Doc{"reason": "max_output_tokens"}
	}
	emit(str(whole["status"]), Doc{"response": whole})
	return whole, events
}
