package message

import "github.com/fastpaca/context-store/internal/jsonscan"

// Mastra stores a UI message of the AI SDK in the field "content":
//
//	{"id":"m1","role":"user","threadId":"t1","content":{"format":2,"parts":[...]}}
//
// Format 2 has the parts of version 4 (aisdk4.go), and format 3 those of later versions.

var _ = register(provider{claim: (*Message).readMastra})

// readMastra reads the nested message of Mastra, and reports whether there is one.
func (m *Message) readMastra() bool {
	r := &m.reader
	if r.list != "" || r.langChain || m.RoleRaw.None() || m.Role == RoleTool {
		return false
	}
	nested := r.find(r.top, "content")
	format, parts := string(Lookup(r.b, nested, "format").Of(r.b)), Lookup(r.b, nested, "parts")
	if format != "2" && format != "3" || parts.None() || r.b[parts.From] != '[' {
		return false
	}
	typed := 0
	for list := jsonscan.ValidArray(r.b, parts.From); list.Next(); typed++ {
		if text(list.Value(), "type") == nil {
			return false
		}
	}
	// A reply may have been stopped before it began.
	if typed == 0 && m.Role != RoleAssistant && Lookup(r.b, nested, "content", "experimental_attachments").None() {
		return false
	}
	role := m.RoleRaw
	r.top = r.top[:0]
	_ = m.readFields(nested.From) // the outer walk has checked the syntax
	m.RoleRaw, m.Library = role, true
	r.typ = Span{} // Mastra's "type" says nothing that the parts do not
	// "content" repeats the text of the parts. Older threads have only that.
	if words := Lookup(r.b, nested, "content"); len(r.parts) == 0 && r.isString(words) {
		r.list, m.Content = "content", words
		r.parts = append(r.parts, object{raw: words})
	}
	for i := range r.parts {
		m.addUnwrapped(r.classify(&r.parts[i]), r.fields[r.parts[i].from:r.parts[i].to])
	}
	m.completeAISDK()
	return true
}
