package message

import (
	"bytes"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Responses is OpenAI's Responses: a list of items, of which only those of type "message" have a
// role. The items of an answer may also stand together as the parts of one message.
const Responses Shape = "responses"

func callIDs() []string { return []string{"call_id", "id"} }

var _ = register(provider{
	formats: []*format{{
		shape: Responses, decode: decodeResponses,
	}},
	types: []rule{
		{name: "input_text", kind: KindText, shape: Responses},
		{name: "output_text", kind: KindText, shape: Responses},
		{name: "input_image", kind: KindMedia, shape: Responses},
		{name: "input_file", kind: KindMedia, shape: Responses},
		{name: "reasoning", kind: KindReasoning, shape: Responses, with: "summary"},
		{name: "reasoning", kind: KindReasoning, shape: Responses, with: "encrypted_content"},
		{name: "compaction", kind: KindCompaction, shape: Responses, with: "encrypted_content"},
		{name: "compaction_summary", kind: KindCompaction, shape: Responses},

		// These run at OpenAI and hold their own result.
		{name: "mcp_call", kind: KindCallResult, shape: Responses, ids: callIDs()},
		{name: "web_search_call", kind: KindCallResult, shape: Responses, ids: callIDs()},
		{name: "file_search_call", kind: KindCallResult, shape: Responses, ids: callIDs()},
		{name: "code_interpreter_call", kind: KindCallResult, shape: Responses, ids: callIDs()},
		{name: "image_generation_call", kind: KindCallResult, shape: Responses, ids: callIDs()},

		// A whole item that was stored as a part.
		{name: "message", kind: KindText, shape: Responses, with: "content", list: "parts", recent: true},
		{name: "mcp_list_tools", kind: KindOther, shape: Responses},
		{name: "compaction_trigger", kind: KindMarker, shape: Responses},
		{name: "item_reference", kind: KindOther, shape: Responses},

		// A search that ran at OpenAI has no "call_id", and its two items have different ids.
		{name: "tool_search_call", kind: KindCall, shape: Responses, ids: []string{"call_id"}},
		{name: "tool_search_output", kind: KindResult, shape: Responses, ids: []string{"call_id"}},
		{name: "mcp_approval_request", kind: KindCall, shape: Responses, ids: []string{"id"}},
		{name: "mcp_approval_response", kind: KindResult, shape: Responses, ids: []string{"approval_request_id"}},
	},
	// function_call, custom_tool_call, computer_call, local_shell_call, and those to come.
	open: pattern{shape: Responses, ids: callIDs(), match: func(typ []byte) (Kind, bool) {
		switch {
		case bytes.HasPrefix(typ, []byte("tool")):
			return KindOther, false
		case bytes.HasSuffix(typ, []byte("_call")):
			return KindCall, true
		default:
			return KindResult, bytes.HasSuffix(typ, []byte("_call_output"))
		}
	}},
	whole: func(m *Message) {
		r := &m.reader
		typ := r.typ
		if r.langChain {
			return // its type is a role
		}
		m.Item = r.isString(typ) && m.Role != RoleUser && m.Role != RoleSystem
		// "additional_tools" has the role "developer" and no content.
		tools := !m.Legacy && m.Role == RoleSystem && r.isString(typ) && r.list == ""
		own := m.Item || slices.ContainsFunc(m.Parts, func(p Part) bool { return p.Shape == Responses })
		for i := range m.Parts {
			// Chat Completions has the type "refusal", too.
			if p := &m.Parts[i]; p.Kind == KindText && p.Shape == Chat && own {
				p.Shape = Responses
			}
		}
		if !m.Item && !tools || jsonscan.Equal(typ.Of(r.b), "message") || !m.RoleRaw.None() && r.list != "" {
			m.keepEmptyReply()
			m.Item = m.Item || !m.Legacy && m.wrapsItems()
			return
		}
		item := Part{Shape: Responses, Raw: r.body}
		r.byType(&item, r.top, r.textOf(typ))
		if !m.Legacy {
			m.readAgentsItem(&item, typ)
		}
		m.Content, m.Parts = Span{}, append(m.Parts[:0], item)
	},
})

// keepEmptyReply makes a "message" item of OpenAI's count although its text is empty. OpenAI
// accepts it, and rejects the reasoning before it without it.
func (m *Message) keepEmptyReply() {
	if m.Legacy || !m.Item || len(m.Parts) != 1 || !m.Parts[0].Empty || m.Parts[0].Shape != Responses {
		return
	}
	m.Parts[0].Empty = !jsonscan.HasPrefix(m.find(m.top, "id").Of(m.b), "msg_")
}

func decodeResponses(m *Message, p *Part) []Piece {
	raw := p.Raw.Of(m.b)
	typ := plain(member(raw, "type"))
	switch p.Kind {
	case KindCall:
		call := Piece{Kind: KindCall, ID: p.IDRaw.Of(m.b), Name: text(raw, "name"), Value: member(raw, "arguments", "input", "args", "action", "operation")}
		switch typ {
		case "mcp_approval_request", "tool_search_call":
			return nil
		}
		if call.Name == nil {
			call.Name = quoted(strings.TrimSuffix(typ, "_call")) // computer, local_shell
		}
		return []Piece{call}
	case KindResult:
		if strings.HasSuffix(typ, "_call_result") { // of the Agents SDK, stored as a part
			return []Piece{{Kind: KindResult, ID: p.IDRaw.Of(m.b), Output: outputOf(agentsOutput(member(raw, "output")), anyOutput)}}
		}
		if !strings.HasSuffix(typ, "_call_output") {
			return nil
		}
		if f := responsesFile(member(raw, "output")); f != nil { // a computer's screen
			return []Piece{{Kind: KindResult, ID: p.IDRaw.Of(m.b), Output: []Piece{{Kind: KindMedia, Media: *f}}}}
		}
		return []Piece{{Kind: KindResult, ID: p.IDRaw.Of(m.b), Output: outputOf(member(raw, "output"), anyOutput)}}
	case KindCallResult:
		name := text(raw, "name")
		if picture := text(raw, "result"); picture != nil && typ == "image_generation_call" {
			return []Piece{{Kind: KindMedia, Media: File{Type: quoted("image/*"), Data: picture}}}
		}
		if name == nil {
			return nil // a search at OpenAI: the answer tells what it found
		}
		output := member(raw, "output")
		failed := output == nil
		if failed {
			output = member(raw, "error")
		}
		id := p.IDRaw.Of(m.b)
		return []Piece{
			{Kind: KindCall, ID: id, Name: name, Value: member(raw, "arguments")},
			{Kind: KindResult, ID: id, Output: outputOf(output, textPart), Failed: failed},
		}
	case KindReasoning:
		return []Piece{{Kind: KindReasoning, Owner: Responses}}
	case KindText:
		if refusal := text(raw, "refusal"); refusal != nil {
			return []Piece{{Kind: KindText, Text: refusal}}
		}
		if typ == "message" {
			return decodeWrappedMessage(member(raw, "content"))
		}
	case KindMedia:
		if f := responsesFile(raw); f != nil {
			return []Piece{{Kind: KindMedia, Media: *f}}
		}
	}
	return nil
}

// decodeWrappedMessage returns the texts and files of a "message" item that was stored as a part.
func decodeWrappedMessage(content []byte) (all []Piece) {
	if content[0] == '"' {
		return textOf(content)
	}
	for _, part := range elements(content) {
		if f := responsesFile(part); f != nil {
			all = append(all, Piece{Kind: KindMedia, Media: *f})
		} else if s := text(part, "text", "refusal"); s != nil {
			all = append(all, Piece{Kind: KindText, Text: s})
		}
	}
	return all
}

// responsesFile reads a part with a file, nil if it has none that other providers can read.
func responsesFile(v []byte) *File {
	var f File
	if url := text(v, "image_url"); url != nil {
		if f = fileOf(url, nil, nil); f.kind() == "" {
			f.Type = quoted("image/*")
		}
	} else if url := text(v, "file_data", "file_url"); url != nil {
		f = fileOf(url, nil, text(v, "filename"))
	} else {
		return nil
	}
	return &f
}

// responsesPart returns the part for a file, nil if Responses has none for it.
func responsesPart(f *File) []byte {
	switch {
	case len(f.address()) == 0:
		return nil
	case f.picture():
		return jsonObject("type", "input_image", "detail", "auto", "image_url", f.address())
	case strings.HasPrefix(f.kind(), "audio/"), strings.HasPrefix(f.kind(), "video/"):
		return nil
	case len(f.Data) > 0:
		return jsonObject("type", "input_file", "filename", f.name(), "file_data", f.address())
	}
	return jsonObject("type", "input_file", "file_url", f.URL)
}
