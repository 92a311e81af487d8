package message

import (
	"bytes"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Libraries keep messages in shapes of their own, which are close to Chat Completions. They can be
// read but not written: see Message.Library.

// roleSpellings are the names that libraries and data sets use for roles, in any letter case.
var roleSpellings = [...]struct {
	name string
	role Role
}{
	{"system", RoleSystem}, {"developer", RoleSystem},
	{"user", RoleUser}, {"human", RoleUser},
	{"assistant", RoleAssistant}, {"model", RoleAssistant}, {"ai", RoleAssistant}, {"gpt", RoleAssistant},
	{"bot", RoleAssistant}, {"chatbot", RoleAssistant},
	{"tool", RoleTool}, {"function", RoleTool}, {"toolResult", RoleTool}, {"tool_result", RoleTool}, {"ipython", RoleTool},
}

// spelledRole returns the role for a name such as "Assistant", "ai" or LangChain's
// "AIMessageChunk".
func spelledRole(name []byte) Role {
	name = bytes.TrimSuffix(bytes.TrimSuffix(name, []byte("Chunk")), []byte("Message"))
	for _, s := range roleSpellings {
		if len(name) == len(s.name) && bytes.EqualFold(name, []byte(s.name)) {
			return s.role
		}
	}
	return RoleNone
}

// readLangChain reads a message without a role if it has one of LangChain's serializations:
//
//	{"type":"human","data":{"content":...}}                                   messages_to_dict
//	{"type":"human","content":...,"additional_kwargs":{}}                     model_dump
//	{"type":"constructor","id":[...,"HumanMessage"],"kwargs":{"content":...}} dumpd, toJSON
func (m *Message) readLangChain() {
	r := &m.reader
	role, nested := r.find(r.top, "type"), r.find(r.top, "data")
	if id := r.find(r.top, "id"); r.is(role, "constructor") && !id.None() && r.b[id.From] == '[' {
		nested = r.find(r.top, "kwargs")
		for list := jsonscan.ValidArray(r.b, id.From); list.Next(); {
			role = Span{list.Start(), list.Start() + len(list.Value())}
		}
	}
	if r.is(role, "chat") || r.is(role, "generic") || r.is(role, "ChatMessage") {
		role = Lookup(r.b, nested, "role")
	} else if r.roleOf(role) == RoleNone {
		return
	}
	if !r.isString(role) || r.list != "content" && Lookup(r.b, nested, "content").None() {
		return
	}
	// A type and a content alone are more likely a message that lacks its role.
	if r.list != "" && !m.hasField("additional_kwargs", "response_metadata", "tool_calls", "tool_call_id") {
		return
	}
	if r.list == "" {
		r.top = r.top[:0]
		_ = m.readFields(nested.From) // the outer walk has checked the syntax
	}
	m.RoleRaw, m.Library, r.langChain = role, true, true
}

// is reports whether the value at s is this string.
func (r *reader) is(s Span, text string) bool {
	return r.isString(s) && jsonscan.Equal(s.Of(r.b), text)
}

// addOllama adds the fields that Ollama has beside the content: "thinking", and "images" in base64.
func (m *Message) addOllama() {
	r := &m.reader
	if text := r.find(r.top, "thinking"); r.isString(text) && text.To-text.From > 2 {
		m.Parts = append(m.Parts, Part{Kind: KindReasoning, Shape: Chat, Raw: text, Text: text})
		m.Library = true
	}
	images := r.find(r.top, "images")
	if images.None() || r.b[images.From] != '[' {
		return
	}
	for list := jsonscan.ValidArray(r.b, images.From); list.Next(); {
		if image := (Span{list.Start(), list.Start() + len(list.Value())}); r.isString(image) {
			m.Parts = append(m.Parts, Part{Kind: KindMedia, Shape: Chat, Raw: image})
			m.Library = true
		}
	}
}

// hasCall reports whether a part is the call with this id. LangChain lists a call in "tool_calls"
// even if the provider's block for it is in the content.
func (m *Message) hasCall(id uint64) bool {
	for i := range m.Parts {
		if p := &m.Parts[i]; p.Kind == KindCall && p.ID == id && id != 0 && m.inContent(p) {
			return true
		}
	}
	return false
}
