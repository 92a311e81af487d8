package convtest

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// turn is what the rules need to know of a message.
type turn struct {
	seq            int // 0: of a summary
	who            string
	calls, results []string // ids; a call with its result in the same part is in neither
	thought, other bool     // has reasoning; has anything else
	empty          bool     // has an empty text, or nothing
	item           bool     // one of several items of an answer
}

// Check returns why a model provider would refuse a window, nil if it would not. Only the end of
// the window may be unfinished: the client goes on from there. log has all messages of the
// conversation.
func Check(shape string, log, window []string) error {
	var all, got []turn
	for i, m := range log {
		t := read(m)
		t.seq = i + 1
		all = append(all, t)
	}
	for _, m := range window {
		got = append(got, read(m))
	}
	body := slices.IndexFunc(got, func(t turn) bool { return t.who != "system" && t.seq > 0 })
	if body < 0 {
		return nil
	}
	return errors.Join(order(got), pairs(got), thoughts(all, got), noEmpty(got))
}

// BeginsWithUser returns an error if a window begins with the model though it has a user message.
func BeginsWithUser(window []string) error {
	for _, m := range window {
		switch t := read(m); {
		case t.who == "system":
		case t.who == "user" && len(t.results) == 0:
			return nil
		default:
			for _, m := range window {
				if t := read(m); t.who == "user" && len(t.results) == 0 {
					return fmt.Errorf("it begins with %s", window[0])
				}
			}
			return nil
		}
	}
	return nil
}

// Newest returns the seqs of the newest message that says anything and of the newest user message.
func Newest(log []string) (message, user int) {
	for i, m := range log {
		t := read(m)
		if !t.empty || t.other {
			message = i + 1
		}
		if t.who == "user" && len(t.results) == 0 {
			user = i + 1
		}
	}
	return message, user
}

// Seqs returns the seqs of a window, 0 for messages of a summary.
func Seqs(window []string) (seqs []int) {
	for _, m := range window {
		seqs = append(seqs, read(m).seq)
	}
	return seqs
}

func order(got []turn) error {
	last := 0
	for _, t := range got {
		if t.seq == 0 {
			continue
		}
		if t.seq <= last {
			return fmt.Errorf("message %d behind %d", t.seq, last)
		}
		last = t.seq
	}
	return nil
}

// pairs: the results of a turn's calls follow at once, all of them, and no others.
func pairs(got []turn) error {
	var open []string
	answered := false
	for _, t := range got {
		if t.who == "tool" && len(t.results) == 0 {
			continue // the user allows a call: its result follows
		}
		if len(t.results) == 0 && len(open) > 0 && (answered || !t.item && len(t.calls) == 0) {
			return fmt.Errorf("message %d comes before the results of %v", t.seq, open)
		}
		for _, id := range t.results {
			i := slices.Index(open, id)
			if i < 0 {
				return fmt.Errorf("message %d has the result of %q, whose call is not before it", t.seq, id)
			}
			open = slices.Delete(open, i, i+1)
			answered = true
		}
		if len(t.calls) > 0 {
			open, answered = append(open, t.calls...), false
		}
	}
	return nil
}

// thoughts: a message that is reasoning alone belongs to the one behind it, and that one to it.
func thoughts(all, got []turn) error {
	for i, t := range got {
		if t.seq == 0 {
			continue
		}
		alone := t.thought && !t.other
		if alone && i+1 < len(got) && got[i+1].seq != t.seq+1 {
			return fmt.Errorf("reasoning %d is followed by %d", t.seq, got[i+1].seq)
		}
		if t.seq > 1 && t.item {
			if before := all[t.seq-2]; before.thought && !before.other && (i == 0 || got[i-1].seq != before.seq) {
				return fmt.Errorf("message %d lacks its reasoning %d", t.seq, before.seq)
			}
		}
	}
	return nil
}

func noEmpty(got []turn) error {
	for _, t := range got {
		if t.empty && t.seq > 0 {
			return fmt.Errorf("message %d has an empty text", t.seq)
		}
	}
	return nil
}

type object = map[string]any

// parse understands the messages that New makes, by members and not by shape.
func parse(s string) (t turn) {
	var m object
	if err := json.Unmarshal([]byte(s), &m); err != nil {
		panic(fmt.Sprintf("%s: %v", s, err))
	}
	if seq, ok := m["seq"].(float64); ok {
		t.seq = int(seq)
	}
	t.who, _ = m["role"].(string)
	if t.who == "model" || t.who == "" {
		t.who = "assistant"
	}
	parts, _ := m["parts"].([]any)
	if content, ok := m["content"].([]any); ok {
		parts = content
	}
	_, t.item = m["type"]
	if t.item && m["role"] == nil {
		parts = []any{m}
	}
	calls, _ := m["tool_calls"].([]any)
	for _, c := range calls {
		t.calls = append(t.calls, str(c.(object), "id"))
		t.other = true
	}
	if id, ok := m["tool_call_id"].(string); ok {
		t.results, t.other = append(t.results, id), true
		return t
	}
	if m["function_call"] != nil { // of older OpenAI clients, without an id
		t.calls, t.other = append(t.calls, ""), true
	}
	if m["role"] == "function" && m["name"] != nil || m["tool_name"] != nil { // or of Ollama
		t.results, t.other = append(t.results, ""), true
	}
	t.other = t.other || m["refusal"] != nil || m["audio"] != nil
	if text, ok := m["content"].(string); ok {
		t.empty, t.other = text == "" && !t.other, text != "" || t.other
		return t
	}
	t.empty = len(parts) == 0 && !t.other
	for _, p := range parts {
		t.part(p.(object))
	}
	return t
}

// result adds a result, or takes its call out where that is in the same message.
func (t *turn) result(id string) {
	if i := slices.Index(t.calls, id); i >= 0 {
		t.calls = slices.Delete(t.calls, i, i+1)
		return
	}
	t.results = append(t.results, id)
}

func (t *turn) part(p object) {
	typ, _ := p["type"].(string)
	str := func(v any, name string) string {
		s, _ := v.(object)[name].(string)
		return s
	}
	switch text, isText := p["text"].(string); {
	case typ == "reasoning" || strings.HasSuffix(typ, "thinking") || p["thought"] == true || p["reasoningContent"] != nil:
		t.thought = true
		return
	case isText && text == "":
		t.empty = true
		return
	case p["call_id"] != nil && strings.HasSuffix(typ, "_call"):
		t.calls = append(t.calls, str(p, "call_id"))
	case strings.HasSuffix(typ, "_call_output"):
		t.result(cmp.Or(str(p, "call_id"), str(p, "id")))
	case typ == "mcp_approval_request" || strings.HasSuffix(typ, "tool_use") || typ == "tool_call":
		t.calls = append(t.calls, str(p, "id"))
	case typ == "tool_search_call":
		t.calls = append(t.calls, str(p, "call_id"))
	case typ == "tool_search_output":
		t.result(str(p, "call_id"))
	case typ == "mcp_approval_response":
		t.result(str(p, "approval_request_id"))
	case strings.HasSuffix(typ, "_tool_result"):
		t.result(str(p, "tool_use_id"))
	case typ == "tool_result":
		t.results = append(t.results, str(p, "tool_use_id")+str(p, "tool_call_id"))
	case typ == "tool-call":
		t.calls = append(t.calls, str(p, "toolCallId"))
	case typ == "tool-result":
		t.result(str(p, "toolCallId"))
	case strings.HasPrefix(typ, "tool-") && p["state"] == "input-available":
		t.calls = append(t.calls, str(p, "toolCallId"))
	case p["functionCall"] != nil:
		t.calls = append(t.calls, str(p["functionCall"].(object)["args"], "n"))
	case p["functionResponse"] != nil:
		t.results = append(t.results, str(p["functionResponse"].(object)["response"], "n"))
	case p["toolUse"] != nil:
		t.calls = append(t.calls, str(p["toolUse"], "toolUseId"))
	case p["toolResult"] != nil:
		t.results = append(t.results, str(p["toolResult"], "toolUseId"))
	}
	t.other = true
}
