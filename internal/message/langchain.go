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

// completeLangChain gives a piece of part i what LangChain keeps in a place of its own.
func (m *Message) completeLangChain(p *Piece, i int, to Shape) {
	switch {
	case p.Kind == KindCall:
		// After a stream, Claude's block still has the empty input that it started with.
		if args := member(m.listedCall(&m.Parts[i]).Of(m.b), "args"); args != nil {
			p.Value = args
		}
	case p.Kind == KindReasoning && p.Shape == AISDKModel: // LangChain's standard block
		if owner := m.modelProvider(); owner != Any {
			raw := m.Parts[i].Raw.Of(m.b)
			p.Text, p.Signature, p.Owner = said(raw, "reasoning"), text(merged(raw, member(raw, "extras")), "signature"), owner
		}
	// It has the layout of Claude's.
	case p.Kind == KindReasoning && p.Shape == Anthropic && m.modelProvider() == Gemini:
		p.Owner = Gemini
	case p.Kind == KindText && m.modelProvider() == Gemini:
		p.Signature, p.Owner = text(member(m.Parts[i].Raw.Of(m.b), "extras"), "signature"), Gemini
	case p.Kind == KindText && to == Responses && i > 0 && m.Parts[i-1].Kind == KindReasoning && m.Parts[i-1].Shape == Responses:
		// OpenAI rejects reasoning without the item that followed it.
		if id := text(m.Parts[i].Raw.Of(m.b), "id"); id != nil && jsonscan.HasPrefix(id, "msg_") {
			content := jsonArray([][]byte{jsonObject("type", "output_text", "text", p.Text, "annotations", []byte("[]"))})
			p.Shape, p.Raw = Responses, jsonObject("type", "message", "id", id, "role", "assistant", "status", "completed", "content", content)
		}
	}
}
