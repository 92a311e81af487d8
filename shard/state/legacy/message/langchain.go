package message

import "github.com/fastpaca/context-store/internal/jsonscan"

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
	if !r.isString(role) || r.list != "content" && Lookup(r.b, nested, "content", "content_blocks", "tool_calls").None() {
		return
	}
	// A type and a content alone are more likely a message that lacks its role, unless the type
	// is one of LangGraph's SDK.
	if r.list != "" && !isMember(role.Of(r.b), "human", "ai", "system") && !m.hasField("additional_kwargs", "response_metadata", "tool_calls", "tool_call_id") {
		return
	}
	if r.langChain = true; r.list == "" {
		r.top = r.top[:0]
		_ = m.readFields(nested.From) // the outer walk has checked the syntax
	}
	m.RoleRaw, m.Library = role, true
}

// addLangChainFields adds what a reply of LangChain has outside its content and "tool_calls".
func (m *Message) addLangChainFields() {
	r := &m.reader
	extra := r.find(r.top, "additional_kwargs")
	if refusal := Lookup(r.b, extra, "refusal"); r.isString(refusal) && refusal.To-refusal.From > 2 {
		m.Parts = append(m.Parts, Part{Kind: KindText, Shape: Chat, Raw: refusal, Text: refusal})
	}
	// Beside other calls these are copies, or calls that no tool will run.
	if m.Has(KindCall) || m.addCallList(Lookup(r.b, extra, "tool_calls")) || m.addCallList(r.find(r.top, "invalid_tool_calls")) {
		return
	}
	if call := Lookup(r.b, extra, "function_call"); !call.None() && r.b[call.From] == '{' {
		m.Parts = append(m.Parts, Part{Kind: KindCall, Shape: Chat, Raw: call})
	}
}

// joinBlock reports whether the content has the provider's block for an element of "tool_calls",
// where LangChain lists every call. Gemini's blocks have no id, and get that of the element.
func (m *Message) joinBlock(call *Part) bool {
	if call.ID == 0 {
		return false
	}
	x := m.indexBlocks()
	named, found := x.blocks[call.ID]
	// Of a block with this id and one without any, the earlier one counts.
	if !m.langChain || len(x.unnamed) == 0 || found && named < x.unnamed[0] {
		return found
	}
	i := x.unnamed[0]
	x.unnamed = x.unnamed[1:]
	x.blocks[call.ID] = i
	m.Parts[i].ID, m.Parts[i].IDRaw = call.ID, call.IDRaw
	return true
}

// listedCall returns the element of "tool_calls" for a call in the content, nothing if there is
// none.
func (m *Message) listedCall(p *Part) Span {
	if p.Kind != KindCall || !m.Library || !m.inContent(p) {
		return Span{}
	}
	return m.listedCalls()[p.ID]
}
