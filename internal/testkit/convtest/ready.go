package convtest

import (
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Ready returns why a provider's SDK or API would refuse messages, nil if it would not. format
// names the provider as in GET .../context?format=, and answer has the members "messages" and
// perhaps "system". Only the end may be unfinished: calls whose results are still to come.
func Ready(format, answer string) error {
	var a struct {
		System   any
		Messages []object
	}
	if err := json.Unmarshal([]byte(answer), &a); err != nil {
		return err
	}
	r := &ready{format: format, ids: map[string]bool{}}
	for i, m := range a.Messages {
		r.last = i == len(a.Messages)-1
		r.at = fmt.Sprintf("message %d", i)
		var next object
		if !r.last {
			next = a.Messages[i+1]
		}
		r.checkReferences(m, next)
		r.message(m)
	}
	for _, id := range r.late {
		r.want(!slices.Contains(r.open, id), "call %q has no result", id)
	}
	if strings.Contains(answer, `"token_count"`) || strings.Contains(answer, `"inserted_at"`) {
		r.fault("members of the server")
	}
	return errors.Join(r.faults...)
}

// ready walks the messages.
type ready struct {
	format string
	at     string
	last   bool
	faults []error
	who    string          // the role of the message before
	open   []string        // calls that wait for their results
	late   []string        // those that a user's message followed
	ids    map[string]bool // all calls
	refs   references

	approvals []string // the ids of the AI SDK's requests
}

func (r *ready) fault(format string, args ...any) {
	r.faults = append(r.faults, fmt.Errorf(r.at+": "+format, args...))
}

// want reports a fault unless ok.
func (r *ready) want(ok bool, format string, args ...any) {
	if !ok {
		r.fault(format, args...)
	}
}

func (r *ready) only(o object, names ...string) {
	for name := range o {
		r.want(slices.Contains(names, name), "unknown member %q", name)
	}
}

func str(o object, name string) string {
	s, _ := o[name].(string)
	return s
}

var callID = regexp.MustCompile(`^[a-zA-Z0-9_-]+$`)

func (r *ready) call(id, name string, input any) {
	r.want(callID.MatchString(id), "id %q", id)
	r.want(callID.MatchString(name), "name %q", name)
	// OpenAI's clients send some ids again and again.
	r.want(!r.ids[id] || r.format == "openai" || r.format == "responses", "id %q is not unique", id)
	if text, ok := input.(string); ok {
		r.want(json.Unmarshal([]byte(text), &input) == nil, "arguments %q", text)
	}
	_, isObject := input.(object)
	r.want(isObject, "input %v is no object", input)
	r.ids[id] = true
	r.open = append(r.open, id)
}

func (r *ready) result(id string) {
	i := slices.Index(r.open, id)
	if i < 0 {
		r.fault("result %q without its call", id)
		return
	}
	r.open = slices.Delete(r.open, i, i+1)
}

// settled wants all results before anything else.
func (r *ready) settled() { r.want(len(r.open) == 0, "comes before the results of %v", r.open) }

func (r *ready) text(v any) {
	s, ok := v.(string)
	r.want(ok && strings.TrimSpace(s) != "", "text %v", v)
}

func (r *ready) message(m object) {
	switch r.format {
	case "openai":
		r.chat(m)
	case "openai-strict":
		r.strict(m)
	case "responses":
		r.item(m)
	case "anthropic", "bedrock", "gemini":
		r.turn(m)
	case "gemini-interactions":
		r.step(m)
	case "ai-sdk":
		r.ui(m)
	case "ai-sdk-model":
		r.model(m)
	default:
		r.fault("format %q", r.format)
	}
}

func (r *ready) content(v any, part func(object)) {
	list, ok := v.([]any)
	if !ok {
		r.text(v)
		return
	}
	r.want(len(list) > 0, "empty list")
	for _, p := range list {
		part(p.(object))
	}
}

func (r *ready) chat(m object) {
	if str(m, "role") == "tool" {
		r.text(m["content"])
		r.result(str(m, "tool_call_id"))
		return
	}
	r.settled()
	calls, has := m["tool_calls"].([]any)
	r.want(!has || len(calls) > 0, "empty tool_calls")
	r.want(slices.Contains([]string{"system", "developer", "user", "assistant"}, str(m, "role")), "role %v", m["role"])
	if !has || m["content"] != nil {
		r.content(m["content"], func(p object) {
			if p["type"] == "text" {
				r.text(p["text"])
				return
			}
			r.want(slices.Contains([]string{"image_url", "file", "input_audio"}, str(p, "type")) && p[str(p, "type")] != nil, "part %v", p)
			r.want(m["role"] == "user", "a file from %v", m["role"])
		})
	}
	for _, c := range calls {
		f := c.(object)["function"].(object)
		r.call(str(c.(object), "id"), str(f, "name"), f["arguments"])
	}
}

var mistralID = regexp.MustCompile(`^[a-zA-Z0-9]{9}$`)

// strict adds the rules of Mistral and of chat templates to those of Chat Completions.
func (r *ready) strict(m object) {
	r.chat(m)
	r.only(m, "role", "content", "tool_calls", "tool_call_id")
	who := str(m, "role")
	after := map[string][]string{
		"system": {""}, "user": {"", "system", "assistant"}, "assistant": {"user", "tool"}, "tool": {"assistant", "tool"},
	}
	r.want(slices.Contains(after[who], r.who), "%q after %q", who, r.who)
	r.who = who
	for _, id := range r.open {
		r.want(mistralID.MatchString(id), "id %q", id)
	}
}

func (r *ready) item(m object) {
	switch typ := str(m, "type"); {
	case typ == "function_call":
		r.call(str(m, "call_id"), str(m, "name"), m["arguments"])
		r.refs.running[str(m, "call_id")] = m["async"] == true
	case strings.HasSuffix(typ, "_call_output"):
		r.result(str(m, "call_id"))
	case typ == "custom_tool_call":
		r.call(str(m, "call_id"), str(m, "name"), object{})
	case typ == "" || typ == "message":
		if m["role"] == "user" { // the result of a call may still follow
			r.late = slices.DeleteFunc(slices.Clone(r.open), func(id string) bool { return r.refs.running[id] })
		}
		r.content(m["content"], func(p object) {
			r.want(slices.Contains([]string{"input_text", "output_text", "input_image", "input_file"}, str(p, "type")), "part %v", p)
			r.want(!strings.HasSuffix(str(p, "type"), "_text") || strings.TrimSpace(str(p, "text")) != "", "an empty text")
		})
	}
}

// turn is for providers whose messages take turns and hold calls and results as parts.
func (r *ready) turn(m object) {
	list, model := "content", "assistant"
	if r.format == "gemini" {
		list, model = "parts", "model"
	}
	r.only(m, "role", list)
	who := str(m, "role")
	if who == "system" && r.format == "anthropic" { // see checkReferences
		r.settled()
		r.who = who
		return
	}
	r.want(who == "user" || who == model, "role %q", who)
	r.want(who != r.who || r.format != "bedrock", "two turns of %q", who)
	r.want(who == "user" || r.who != "" || r.refs.compacted, "the model begins")
	before := r.who
	r.who = who
	called, answered, said := 0, 0, false
	part := func(p object) {
		id, name, input, kind := r.part(p)
		switch kind {
		case "call":
			r.want(r.format != "gemini" || before != "model", "a call right after the model's turn")
			r.want(who == model, "a call from %q", who)
			if r.format == "gemini" {
				id = fmt.Sprintf("%s_%d", name, called)
				r.ids[id] = false
			}
			called++
			r.call(id, name, input)
		case "later result":
			r.want(who == "user" && !said, "a result behind others")
		case "result":
			r.want(who == "user" && !said, "a result behind others")
			if r.format == "gemini" && len(r.open) > 0 {
				first := 0
				if r.last { // others may still run
					first = max(0, slices.IndexFunc(r.open, func(id string) bool { return strings.HasPrefix(id, name+"_") }))
				}
				id = r.open[first]
				r.want(strings.HasPrefix(id, name+"_"), "a result of %q for %q", name, id)
			}
			r.result(id)
			answered++
		default:
			said = true
			r.want(called == 0 || r.format == "gemini" || kind == "thought", "a part behind a call")
			r.want(r.format != "gemini" || answered == 0, "a part beside results")
			r.settledOr(called)
		}
	}
	if text, ok := m[list].(string); ok {
		r.want(r.format == "anthropic", "a string")
		r.text(text)
		r.settled()
		return
	}
	r.content(m[list], part)
	if called == 0 && !(r.last && answered > 0) {
		r.settled()
	}
}

func (r *ready) settledOr(called int) {
	if called == 0 {
		r.settled()
	}
}

// part tells a part's kind: call, result, later result, thought, or "" for others.
func (r *ready) part(p object) (id, name string, input any, kind string) {
	switch r.format {
	case "anthropic":
		switch p["type"] {
		case "text":
			r.text(p["text"])
		case "tool_use":
			return str(p, "id"), str(p, "name"), p["input"], "call"
		case "tool_result":
			if r.answersAgain(p) {
				return "", "", nil, "later result"
			}
			return str(p, "tool_use_id"), "", nil, "result"
		case "thinking":
			r.want(p["signature"] != nil, "thinking without a signature")
			return "", "", nil, "thought"
		case "image", "document":
			source := p["source"].(object)
			r.want(source["url"] != nil || source["data"] != nil && source["media_type"] != nil, "source %v", source)
		case "redacted_thinking", "server_tool_use", "web_search_tool_result", "code_execution_tool_result", "compaction":
		default:
			r.fault("part %v", p)
		}
		return "", "", nil, ""
	case "bedrock":
		r.want(len(p) == 1, "block %v", p)
		// With a type it runs at Bedrock.
		if c, ok := p["toolUse"].(object); ok && c["type"] == nil {
			return str(c, "toolUseId"), str(c, "name"), c["input"], "call"
		}
		if c, ok := p["toolResult"].(object); ok && c["type"] == nil {
			r.want(len(c["content"].([]any)) > 0, "an empty result")
			return str(c, "toolUseId"), "", nil, "result"
		}
	case "gemini":
		r.only(p, "text", "thought", "thoughtSignature", "functionCall", "functionResponse", "inlineData", "fileData", "executableCode", "codeExecutionResult")
		if c, ok := p["functionCall"].(object); ok {
			return "", str(c, "name"), c["args"], "call"
		}
		if c, ok := p["functionResponse"].(object); ok {
			_, isObject := c["response"].(object)
			r.want(isObject, "response %v", c["response"])
			return "", str(c, "name"), nil, "result"
		}
	}
	if text, ok := p["text"]; ok && p["thoughtSignature"] == nil {
		r.text(text)
	}
	return "", "", nil, ""
}

func (r *ready) ui(m object) {
	r.want(str(m, "id") != "", "no id")
	parts, _ := m["parts"].([]any)
	r.want(len(parts) > 0, "no parts")
	for _, v := range parts {
		p := v.(object)
		typ := str(p, "type")
		if typ != "dynamic-tool" && !strings.HasPrefix(typ, "tool-") {
			r.want(slices.Contains([]string{"text", "file", "reasoning", "step-start", "steering-message"}, typ), "part %v", p)
			r.want(typ != "text" || strings.TrimSpace(str(p, "text")) != "", "an empty text")
			continue
		}
		r.call(str(p, "toolCallId"), strings.TrimPrefix(typ, "tool-"), p["input"])
		r.open = nil
		r.want(strings.HasPrefix(str(p, "state"), "output-") || r.last, "no result of %v", p["toolCallId"])
	}
}

func (r *ready) model(m object) {
	r.only(m, "role", "content", "providerOptions")
	if m["role"] == "system" {
		r.text(m["content"])
		return
	}
	if m["role"] != "tool" {
		r.settled()
	}
	r.content(m["content"], func(p object) {
		switch typ := str(p, "type"); typ {
		case "text":
			r.text(p["text"])
		case "tool-call":
			if p["providerExecuted"] != true {
				r.call(str(p, "toolCallId"), str(p, "toolName"), p["input"])
			}
		case "tool-result":
			r.want(m["role"] == "tool" && str(p, "toolName") != "" && p["output"].(object)["type"] != nil, "result %v", p)
			r.result(str(p, "toolCallId"))
		case "tool-approval-request":
			r.approvals = append(r.approvals, str(p, "approvalId"))
		case "tool-approval-response":
			r.want(slices.Contains(r.approvals, str(p, "approvalId")), "no request for %v", p)
		default:
			r.want(slices.Contains([]string{"image", "file", "reasoning", "custom"}, typ), "part %v", p)
		}
	})
}
