package message

import "bytes"

// The first release required "parts" that each have a "type", so programs wrapped the blocks of
// their provider and chose the type themselves:
//
//	{"type":"toolUse","toolUse":{"toolUseId":"c1",...}}
//	{"type":"tool_result","functionResponse":{...}}
//	{"type":"function","id":"c1","function":{...}}
//
// The content of such a part says more about it than its type.

// addUnwrapped adds a part that was classified by its type, after checking it against its fields.
func (m *Message) addUnwrapped(p Part, fields []field) {
	r := &m.reader
	typ := r.find(fields, "type")
	switch {
	case !r.isString(typ):
	case p.Kind == KindText && p.Shape == Any:
		r.unwrapGeminiText(&p, fields)
		// OpenTelemetry's messages have the text in "content".
		if p.Text.None() && r.isString(r.find(fields, "content")) {
			p.Text, m.Library = r.find(fields, "content"), true
			p.Empty = isBlank(p.Text.Of(r.b))
		}
	case (p.Shape == Responses && p.Kind == KindCall || r.is(typ, "function_call_result")) && r.tie(&p, r.find(fields, "callId")):
		if p.Shape = Responses; p.Kind != KindCall { // items of the Agents SDK
			p.Kind = KindResult
		}
	case p.Shape == Anthropic && r.is(typ, "thinking"):
		if !r.isString(r.find(fields, "thinking")) || !r.isString(r.find(fields, "signature")) {
			p.Shape = Chat // Mistral and Cohere use the type too, without a signature
		}
	case r.unwrapBlock(&p, fields):
	case m.addCallList(r.find(fields, "tool_calls")):
		return
	case p.Shape == Own, p.Kind == KindCall && r.find(fields, "name").None() && !r.nested(fields).None():
		m.unwrapOwn(&p, fields, typ)
	}
	m.Parts = append(m.Parts, p)
}

// unwrapGeminiText recognizes Gemini's thoughts and signed texts in a part of the type "text".
func (r *reader) unwrapGeminiText(p *Part, fields []field) {
	if len(fields) <= 2 {
		return
	}
	if thought := r.find(fields, "thought"); !thought.None() && r.b[thought.From] == 't' {
		p.Kind, p.Shape, p.Empty = KindReasoning, Gemini, false
	} else if !r.find(fields, "thoughtSignature").None() {
		p.Shape = Gemini
	}
}

// unwrapBlock recognizes a block of Gemini or Bedrock by its field, whatever the type says.
func (r *reader) unwrapBlock(p *Part, fields []field) bool {
	for _, f := range fields {
		if r.b[f.value.From] != '{' {
			continue
		}
		for _, rule := range known.members[string(r.textOf(f.key))] {
			if !r.isWrapped(&rule, f.value) {
				continue
			}
			if p.Kind != KindCall && p.Kind != KindResult || rule.kind != KindCall && rule.kind != KindResult {
				p.ID, p.IDRaw = 0, Span{}
			}
			p.Kind, p.Shape = rule.kind, rule.shape
			r.setID(p, rule.ids, f.value)
			return true
		}
	}
	return false
}

// isWrapped reports whether the object at s is the block that a rule for a field describes, and not
// an application's object with the same name.
func (r *reader) isWrapped(rule *rule, s Span) bool {
	switch {
	case rule.shape == Gemini && rule.kind == KindOther:
		return !Lookup(r.b, s, "toolType", "tool_type").None()
	case rule.shape == Gemini:
		return rule.kind == KindCall || rule.kind == KindResult
	case rule.kind == KindCall, rule.kind == KindResult:
		return !Lookup(r.b, s, "toolUseId").None()
	case rule.kind == KindMedia:
		return !Lookup(r.b, s, "source").None()
	}
	return rule.kind != KindText
}

// addCallList adds the calls of a part that wraps the whole "tool_calls" of Chat Completions.
func (m *Message) addCallList(list Span) bool {
	n := len(m.Parts)
	m.addCalls(list)
	return len(m.Parts) > n
}

// nestedNames are the fields in which a part may nest its call or result.
var nestedNames = [...]string{"tool_call", "toolCall", "tool_use", "toolUse", "tool_result", "toolResult", "tool_response", "toolResponse", "tool"}

// nested returns the object in which a part nests its call or result.
func (r *reader) nested(fields []field) Span {
	for _, name := range nestedNames {
		if s := r.find(fields, name); !s.None() && r.b[s.From] == '{' {
			return s
		}
	}
	return Span{}
}

// wrappedInData returns the "data" of the part at s if that is a provider's call or result, and not
// a tool's own data.
func (r *reader) wrappedInData(s Span) Span {
	data := Lookup(r.b, s, "data")
	isCall := !Lookup(r.b, data, "id", "call_id").None() && !Lookup(r.b, data, "function", "arguments", "input", "args").None()
	if !isCall && Lookup(r.b, data, "tool_call_id", "toolCallId", "tool_use_id", "call_id").None() {
		return Span{}
	}
	return data
}

// unwrapOwn decides what a part is whose type only says that it has to do with tools.
func (m *Message) unwrapOwn(p *Part, fields []field, typ Span) {
	r := &m.reader
	nested := r.nested(fields)
	has := func(names ...string) bool {
		return !Lookup(r.b, p.Raw, names...).None() || !Lookup(r.b, nested, names...).None()
	}
	if p.Shape = Own; p.ID == 0 {
		r.setID(p, ownIDs, nested)
	}
	if p.ID == 0 {
		r.setID(p, ownIDs, r.wrappedInData(p.Raw))
	}
	switch name := r.textOf(typ); {
	case p.Kind == KindResult:
	case containsFold(name, "result", "output", "response", "return"):
		p.Kind = KindResult
	case containsFold(name, "call", "use", "invo", "request"), has("arguments", "args", "input", "function"):
	case m.Role == RoleTool, p.ID != 0 && has("content", "output", "result"):
		p.Kind = KindResult // {"type":"tool","tool_call_id":"c1","content":"17"}
	case p.ID == 0 && !has("name", "toolName", "tool_name", "payload"):
		p.Kind, p.Shape = KindOther, Any // {"type":"tooltip"}: no result will ever come
	}
}

// containsFold reports whether s contains one of the words, in any letter case.
func containsFold(s []byte, words ...string) bool {
	for _, word := range words {
		for i := 0; i+len(word) <= len(s); i++ {
			if s[i]|0x20 == word[0] && bytes.EqualFold(s[i:i+len(word)], []byte(word)) {
				return true
			}
		}
	}
	return false
}

// wrapsItems reports whether all parts of an assistant message are items of OpenAI Responses.
func (m *Message) wrapsItems() bool {
	for i := range m.Parts {
		if p := &m.Parts[i]; p.Shape != Responses || p.Kind == KindText && !isMember(m.TypeOf(i), "message") {
			return false
		}
	}
	return m.Role == RoleAssistant && len(m.Parts) > 0
}
