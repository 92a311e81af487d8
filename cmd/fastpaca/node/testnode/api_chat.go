package testnode

import "fmt"

// ChatAPI is OpenAI's Chat Completions.
var ChatAPI = &API{
	Name: "chat", Path: Chat, LastEvent: "[DONE]",
	Encode: encodeChat, decode: decodeChat, reply: replyChat, tooLong: tooLongOpenAI,
}

func tooLongOpenAI(tokens, limit int) Doc {
	text := fmt.Sprintf("This model's maximum context length is %d tokens. However, you requested %d tokens.", limit, tokens)
	return Doc{"error": Doc{"type": "invalid_request_error", "code": "context_length_exceeded", "message": text}}
}

func chatMessage(m Message) Doc {
	result := Doc{"role": m.Role, "content": m.Text}
	if m.Role == "tool" {
		result["tool_call_id"] = m.CallID
	}
	if m.Thought != "" {
		result["reasoning_content"] = m.Thought
	}
	var calls []Doc
	for _, call := range m.Calls {
		calls = append(calls, Doc{"id": call.ID, "type": "function", "function": Doc{"name": call.Name, "arguments": call.Arguments}})
	}
	if len(calls) > 0 {
		result["tool_calls"] = calls
	}
	return result
}

func encodeChat(history []Message, tools []string) Doc {
	var messages, functions []Doc
	for _, m := range history {
		messages = append(messages, chatMessage(m))
	}
	body := Doc{"messages": messages, "max_tokens": ReplyTokens}
	for _, name := range tools {
		function := Doc{"name": name, "description": toolDescription, "parameters": toolSchema}
		functions = append(functions, Doc{"type": "function", "function": function})
		body["tools"] = functions
	}
	return body
}

func decodeChat(body Doc, _ map[string]Doc) (messages []Message, err error) {
	for _, item := range docs(body["messages"]) {
		m := Message{Role: str(item["role"]), Text: textOf(item["content"]), CallID: str(item["tool_call_id"])}
		m.Thought = str(item["reasoning_content"])
		if m.Role == "developer" {
			m.Role = "system"
		}
		for _, call := range docs(item["tool_calls"]) {
			function, _ := call["function"].(Doc)
			m.Calls = append(m.Calls, ToolCall{str(call["id"]), str(function["name"]), str(function["arguments"])})
		}
		if m.Role == "" || (item["content"] == nil && len(m.Calls) == 0) {
			return nil, fmt.Errorf("a message has no role or no content: %s", JSON(item))
		}
		messages = append(messages, m)
	}
	return messages, nil
}

func replyChat(x *Exchange) (whole Doc, events []Doc) {
	finish := "stop"
	switch {
	case x.reply.cutShort():
		finish = "length"
	case len(x.reply.Calls) > 0:
		finish = "tool_calls"
	}
	reply := chatMessage(x.reply)
	usage := Doc{"prompt_tokens": x.Tokens, "completion_tokens": 10, "total_tokens": x.Tokens + 10, "prompt_tokens_details": x.cacheDetails()}
	head := Doc{"id": "chatcmpl-" + x.id, "object": "chat.completion.chunk", "created": 1, "model": x.body["model"]}
	chunk := func(delta Doc, finish any) {
		events = append(events, With(head, Doc{"choices": []Doc{{"index": 0, "delta": delta, "finish_reason": finish}}}))
	}
	if x.reply.Thought != "" {
		chunk(Doc{"role": "assistant", "reasoning_content": x.reply.Thought}, nil)
	}
	chunk(Doc{"role": "assistant", "content": x.reply.Text}, nil)
	for i, call := range docs(reply["tool_calls"]) {
		chunk(Doc{"tool_calls": []Doc{With(call, Doc{"index": i})}}, nil)
	}
	chunk(Doc{}, finish)
	if x.body["stream_options"] != nil {
		events = append(events, With(head, Doc{"choices": []Doc{}, "usage": usage}))
	}
	choice := Doc{"index": 0, "message": reply, "finish_reason": finish}
	return With(head, Doc{"object": "chat.completion", "choices": []Doc{choice}, "usage": usage}), events
}
