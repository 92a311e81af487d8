package testnode

import (
	"regexp"
	"strings"
)

// The paths of the three protocols.
const (
	Chat      = "/v1/chat/completions"
	Messages  = "/v1/messages"
	Responses = "/v1/responses"
)

// Paths lists them.
var Paths = []string{Chat, Messages, Responses}

// User returns a question.
func User(text string) Doc { return Doc{"role": "user", "content": text} }

// Assistant returns a reply.
func Assistant(text string) Doc { return Doc{"role": "assistant", "content": text} }

// System returns a system message.
func System(text string) Doc { return Doc{"role": "system", "content": text} }

// Prompted returns a request with a system prompt, as its protocol usually has one.
func Prompted(path, prompt string, said ...Doc) Doc {
	switch path {
	case Messages:
		return Doc{"model": "m", "system": prompt, "messages": said}
	case Responses:
		return Doc{"model": "m", "instructions": prompt, "input": said}
	}
	return Doc{"model": "m", "messages": append([]Doc{System(prompt)}, said...)}
}

// ToolStep returns a call with some text, and its result.
func ToolStep(path, id, text, result string) []Doc {
	switch path {
	case Messages:
		return []Doc{
			{"role": "assistant", "content": []Doc{{"type": "text", "text": text}, {"type": "tool_use", "id": id, "name": "lookup", "input": Doc{}}}},
			ToolResult(path, id, result),
		}
	case Responses:
		return []Doc{Assistant(text), {"type": "function_call", "call_id": id, "name": "lookup", "arguments": "{}"}, ToolResult(path, id, result)}
	}
	calls := []Doc{{"id": id, "type": "function", "function": Doc{"name": "lookup", "arguments": "{}"}}}
	return []Doc{{"role": "assistant", "content": text, "tool_calls": calls}, ToolResult(path, id, result)}
}

// ToolResult returns the result of a call.
func ToolResult(path string, id any, text string) Doc {
	return map[string]Doc{
		Chat:      {"role": "tool", "tool_call_id": id, "content": text},
		Messages:  {"role": "user", "content": []Doc{{"type": "tool_result", "tool_use_id": id, "content": text}}},
		Responses: {"type": "function_call_output", "call_id": id, "output": text},
	}[path]
}

// Texts returns the text of each message.
func Texts(list []any) []string {
	all := []string{}
	for _, m := range list {
		all = append(all, textOf(m.(Doc)["content"]))
	}
	return all
}

// markPattern finds the unique mark that each text, call and result has, such as question-0012.
var markPattern = regexp.MustCompile(`(question|reply|result|sku|summary|side|state)-\d{4}`)

// MarksIn returns the marks of a text. It drops the filler first, which is slow to search.
func MarksIn(text string) []string {
	return markPattern.FindAllString(strings.ReplaceAll(text, Words(1), ""), -1)
}

// MarksOf returns the marks in what a model reads.
func MarksOf(messages []Message) []string { return MarksIn(ContentOf(messages)) }
