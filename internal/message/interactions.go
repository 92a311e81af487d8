package message

import (
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Interactions is Gemini's Interactions API: a list of steps, whose type implies their role. A step
// of the type "user_input", "system_input" or "model_output" has a list of parts; any
// other is one part by itself.
const Interactions Shape = "gemini-interactions"

var _ = register(provider{formats: []*format{&interactionsFormat}, claim: (*Message).readStep})

// readStep reads the message if it is a step, and reports whether it is.
func (m *Message) readStep() bool {
	r := &m.reader
	if !m.RoleRaw.None() || !r.isString(r.typ) {
		return false
	}
	if isMember(r.typ.Of(r.b), "user_input", "system_input", "model_output") {
		if !m.readStepContent() {
			return false
		}
	} else {
		step, ok := r.stepPart(r.body, r.top)
		if !ok {
			return false
		}
		m.Content = Span{}
		m.Parts = append(m.Parts[:0], step)
	}
	switch {
	case r.is(r.typ, "user_input"):
		m.Role = RoleUser
	case r.is(r.typ, "system_input"):
		m.Role = RoleSystem
		m.addChangedTools()
	case r.is(r.typ, "function_result"):
		m.Role = RoleTool
	default:
		m.Role = RoleAssistant
	}
	m.Shape, m.RoleRaw, m.Library = Interactions, r.typ, true
	m.Item = m.Role != RoleUser && m.Role != RoleSystem
	return true
}

// addChangedTools adds a part for each tool that a "system_input" adds or removes.
func (m *Message) addChangedTools() {
	for _, name := range [...]string{"added_tools", "removed_tools"} {
		tools := m.find(m.top, name)
		if !m.isArray(tools) {
			continue
		}
		for list := jsonscan.ValidArray(m.b, tools.From); list.Next(); {
			m.Parts = append(m.Parts, Part{Shape: Interactions, Raw: Span{list.Start(), list.Start() + len(list.Value())}})
		}
	}
}

// readStepContent reads the parts of a step that has a list of them. It reports whether they have
// the form that the API gives them.
func (m *Message) readStepContent() bool {
	r := &m.reader
	// A reply that failed or was stopped has no content.
	if r.list == "parts" || len(r.parts) == 0 && r.is(r.typ, "user_input") {
		return false
	}
	if slices.ContainsFunc(r.parts, func(o object) bool { return o.raw != m.Content && !r.isString(r.find(r.fields[o.from:o.to], "type")) }) {
		return false
	}
	m.Parts = m.Parts[:0]
	for _, o := range r.parts {
		fields := r.fields[o.from:o.to]
		// Some clients nest a result in the user's input, which the API accepts too.
		p, _ := r.stepPart(o.raw, fields)
		switch typ := r.find(fields, "type"); {
		case o.raw == m.Content:
			p.Kind, p.Text = KindText, o.raw
		case r.is(typ, "text") && r.isString(r.find(fields, "text")):
			p.Kind, p.Text = KindText, r.find(fields, "text")
		case isMember(typ.Of(r.b), "image", "audio", "video", "document"):
			p.Kind = KindMedia
		}
		p.Empty = p.Kind == KindText && isBlank(p.Text.Of(r.b))
		m.Parts = append(m.Parts, p)
	}
	return true
}

// stepPart returns the part for a thought, a call or a result. ok is false for any other object.
func (r *reader) stepPart(raw Span, fields []field) (p Part, ok bool) {
	p = Part{Shape: Interactions, Raw: raw}
	has := func(name string) bool { return !r.find(fields, name).None() }
	switch typ := r.find(fields, "type"); {
	case r.is(typ, "thought"):
		p.Kind = KindReasoning
	case r.is(typ, "function_call"):
		// OpenAI's item of this type has a "call_id", and its arguments in a string.
		arguments := r.find(fields, "arguments")
		if !has("call_id") && !has("callId") && !arguments.None() && r.b[arguments.From] == '{' && r.tie(&p, r.find(fields, "id")) {
			p.Kind = KindCall
		}
	case r.is(typ, "function_result"):
		if r.tie(&p, r.find(fields, "call_id")) {
			p.Kind = KindResult
		}
	case r.is(typ, "file_search_call") && (has("status") || has("queries") || !has("signature")):
		// OpenAI's item of this type.
	case r.is(typ, "tool_search_call") && !r.isGoogleToolSearch(fields):
	case isMember(typ.Of(r.b), googleToolSteps...):
		p.Kind = KindCallResult
	}
	return p, p.Kind != KindOther
}

// isGoogleToolSearch tells Gemini's "tool_search_call" from OpenAI's item of that type.
func (r *reader) isGoogleToolSearch(fields []field) bool {
	has := func(name string) bool { return !r.find(fields, name).None() }
	id := r.find(fields, "id")
	if !r.isString(id) || has("call_id") || has("callId") || has("execution") || has("status") {
		return false
	}
	arguments := r.find(fields, "arguments").Of(r.b)
	if has("signature") || member(arguments, "function_names") != nil {
		return true
	}
	// Both fields are optional. The gateway gives OpenAI's item an id if it has none.
	return jsonscan.IsEmpty(arguments) && !jsonscan.HasPrefix(id.Of(r.b), "ts") && !jsonscan.HasPrefix(id.Of(r.b), "item_")
}

// googleToolSteps are the calls and results of tools that run at Google. Both are part of the
// model's reply, and neither waits for the application.
var googleToolSteps = []string{
	"google_search_call", "google_search_result", "google_maps_call", "google_maps_result",
	"url_context_call", "url_context_result", "code_execution_call", "code_execution_result",
	"file_search_call", "file_search_result", "mcp_server_tool_call", "mcp_server_tool_result",
	"processing_call", "processing_result", "retrieval_call", "retrieval_result",
	"tool_search_call", "tool_search_result",
}

func decodeInteractions(m *Message, p *Part) []Piece {
	raw := p.Raw.Of(m.b)
	piece := Piece{Kind: p.Kind, ID: p.IDRaw.Of(m.b)}
	switch p.Kind {
	case KindCall:
		piece.Name, piece.Value = text(raw, "name"), member(raw, "arguments")
	case KindResult:
		piece.Name, piece.Failed = text(raw, "name"), isTrue(raw, "is_error")
		piece.Output = outputOf(member(raw, "result"), interactionsOutput)
	case KindReasoning:
		for _, summary := range textOf(member(raw, "summary")) {
			piece.Text = summary.Text
		}
	case KindMedia:
		f := interactionsFile(raw)
		if f == nil {
			return nil
		}
		piece.Media = *f
	default:
		return nil
	}
	// The AI SDK's provider for this API keeps the signature here.
	if signature := text(raw, "signature"); signature != nil {
		piece.Meta = jsonObject("google", jsonObject("signature", signature))
	}
	return []Piece{piece}
}

// interactionsOutput reads an element of a result.
func interactionsOutput(v []byte) (Piece, bool) {
	if f := interactionsFile(v); f != nil {
		return Piece{Kind: KindMedia, Media: *f}, true
	}
	return textPart(v)
}

// interactionsFile reads a part with a file, nil if it has none.
func interactionsFile(v []byte) *File {
	f := File{Type: text(v, "mime_type"), Data: text(v, "data")}
	if f.Data == nil {
		f.URL = text(v, "uri")
	}
	if !hasType(v, "image", "audio", "video", "document") || f.Data == nil && f.URL == nil {
		return nil
	}
	if f.Type == nil && !hasType(v, "document") {
		f.Type = quoted(plain(text(v, "type")) + "/*")
	}
	return &f
}

// isUnsignedThought reports whether p is a thought without a signature. The API sometimes returns
// one, and rejects it as input.
func (m *Message) isUnsignedThought(p *Part) bool {
	return p.Shape == Interactions && p.Kind == KindReasoning && text(p.Raw.Of(m.b), "signature") == nil
}
