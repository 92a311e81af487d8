package agents

import "fmt"

// chat is OpenAI's Chat Completions.
var chat = &protocol{
	name: "chat", path: "/v1/chat/completions", lastEvent: "[DONE]",
	encode: encodeChat, decode: decodeChat, reply: replyChat, tooLong: tooLongOpenAI,
}

func tooLongOpenAI(tokens, limit int) doc {
	text := fmt.Sprintf("This model's maximum context length is %d tokens. However, you requested %d tokens.", limit, tokens)
	return doc{"error": doc{"type": "invalid_request_error", "code": "context_length_exceeded", "message": text}}
}

func chatMessage(m message) doc {
	result := doc{"role": m.role, "content": m.text}
	if m.role == "tool" {
		result["tool_call_id"] = m.callID
	}
	var calls []doc
	for _, call := range m.calls {
		calls = append(calls, doc{"id": call.id, "type": "function", "function": doc{"name": call.name, "arguments": call.arguments}})
	}
	if len(calls) > 0 {
		result["tool_calls"] = calls
	}
	return result
}

func encodeChat(history []message, tools []string) doc {
	var messages, functions []doc
	for _, m := range history {
		messages = append(messages, chatMessage(m))
	}
	body := doc{"messages": messages, "max_tokens": replyTokens}
	for _, name := range tools {
		function := doc{"name": name, "description": toolDescription, "parameters": toolSchema}
		functions = append(functions, doc{"type": "function", "function": function})
		body["tools"] = functions
	}
	return body
}

func decodeChat(body doc, _ map[string]doc) (messages []message, err error) {
	for _, item := range docs(body["messages"]) {
		m := message{role: str(item["role"]), text: textOf(item["content"]), callID: str(item["tool_call_id"])}
		if m.role == "developer" {
			m.role = "system"
		}
		for _, call := range docs(item["tool_calls"]) {
			function, _ := call["function"].(doc)
			m.calls = append(m.calls, toolCall{str(call["id"]), str(function["name"]), str(function["arguments"])})
		}
		if m.role == "" || (item["content"] == nil && len(m.calls) == 0) {
			return nil, fmt.Errorf("a message has no role or no content: %s", jsonText(item))
		}
		messages = append(messages, m)
	}
	return messages, nil
}

func replyChat(x *exchange) (whole doc, events []doc) {
	finish := "stop"
	switch {
	case x.reply.cutShort():
		finish = "length"
	case len(x.reply.calls) > 0:
		finish = "tool_calls"
	}
	reply := chatMessage(x.reply)
	usage := doc{"prompt_tokens": x.tokens, "completion_tokens": 10, "total_tokens": x.tokens + 10}
	head := doc{"id": "chatcmpl-" + x.id, "object": "chat.completion.chunk", "created": 1, "model": x.body["model"]}
	chunk := func(delta doc, finish any) {
		events = append(events, with(head, doc{"choices": []doc{{"index": 0, "delta": delta, "finish_reason": finish}}}))
	}
	chunk(doc{"role": "assistant", "content": x.reply.text}, nil)
	for i, call := range docs(reply["tool_calls"]) {
		chunk(doc{"tool_calls": []doc{with(call, doc{"index": i})}}, nil)
	}
	chunk(doc{}, finish)
	if x.body["stream_options"] != nil {
		events = append(events, with(head, doc{"choices": []doc{}, "usage": usage}))
	}
	choice := doc{"index": 0, "message": reply, "finish_reason": finish}
	return with(head, doc{"object": "chat.completion", "choices": []doc{choice}, "usage": usage}), events
}
