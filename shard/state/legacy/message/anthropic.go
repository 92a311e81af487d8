package message

import (
	"bytes"
	"encoding/base64"
)

// Anthropic is Anthropic's Messages: results stand at the beginning of the next user message,
// except those of tools that run at Anthropic, which follow their call in the assistant's own
// message.
const Anthropic Shape = "anthropic"

var _ = register(provider{
	formats: []*format{{
		shape: Anthropic, decode: decodeAnthropic,

		// Anthropic rejects every field that it does not know.

	}},
	types: []rule{
		{name: "tool_use", kind: KindCall, shape: Anthropic, ids: []string{"id"}},
		{name: "server_tool_use", kind: KindCall, shape: Anthropic, ids: []string{"id"}},
		{name: "mcp_tool_use", kind: KindCall, shape: Anthropic, ids: []string{"id"}},
		{name: "tool_result", kind: KindResult, shape: Anthropic, ids: []string{"tool_use_id"}, with: "tool_use_id"},
		{name: "tool_search_tool_result", kind: KindResult, shape: Anthropic, ids: []string{"tool_use_id"}},
		{name: "thinking", kind: KindReasoning, shape: Anthropic},
		{name: "redacted_thinking", kind: KindReasoning, shape: Anthropic},
		{name: "image", kind: KindMedia, shape: Anthropic, with: "source"},
		{name: "document", kind: KindMedia, shape: Anthropic},
		{name: "compaction", kind: KindCompaction, shape: Anthropic},

		{name: "search_result", kind: KindOther, shape: Anthropic},
		{name: "container_upload", kind: KindOther, shape: Anthropic},
		{name: "mcp_tool_listing", kind: KindOther, shape: Anthropic},
		{name: "tool_addition", kind: KindOther, shape: Anthropic},
		{name: "tool_removal", kind: KindOther, shape: Anthropic},
		{name: "fallback", kind: KindOther, shape: Anthropic},
	},
	whole: func(m *Message) {
		// A system message may have no content, and only change the effort.
		if config := m.find(m.top, "output_config"); !m.Legacy && m.Role == RoleSystem && !config.None() {
			m.Parts = append(m.Parts, Part{Shape: Anthropic, Raw: config})
		}
	},
	// web_search_tool_result, mcp_tool_result, and those to come.
	open: pattern{shape: Anthropic, ids: []string{"tool_use_id"}, match: func(typ []byte) (Kind, bool) {
		return KindResult, bytes.HasSuffix(typ, []byte("_tool_result")) && !bytes.HasPrefix(typ, []byte("tool"))
	}},
})

func decodeAnthropic(m *Message, p *Part) []Piece {
	raw := p.Raw.Of(m.b)
	typ := plain(member(raw, "type"))
	switch {
	case typ == "tool_use":
		return []Piece{{Kind: KindCall, ID: p.IDRaw.Of(m.b), Name: text(raw, "name"), Value: member(raw, "input")}}
	case typ == "tool_result":
		return []Piece{{
			Kind: KindResult, ID: p.IDRaw.Of(m.b), Failed: isTrue(raw, "is_error"),
			Output: outputOf(member(raw, "content"), anyOutput),
		}}
	case typ == "thinking":
		return []Piece{{Kind: KindReasoning, Text: said(raw, "thinking"), Signature: text(raw, "signature"), Owner: Anthropic}}
	case typ == "redacted_thinking":
		return []Piece{{Kind: KindReasoning, Signature: text(raw, "data"), Owner: Anthropic}}
	case typ == "search_result":
		return textOf(member(raw, "title"), member(raw, "content"))
	case p.Kind == KindCompaction && text(raw, "content") != nil:
		return []Piece{{Kind: KindText, Text: text(raw, "content")}}
	case p.Kind == KindMedia:
		if f := anthropicFile(raw); f != nil {
			return []Piece{{Kind: KindMedia, Media: *f}}
		}
		return textOf(member(member(raw, "source"), "content")) // a document of text blocks
	}
	return nil // what runs at Anthropic
}

// anthropicFile reads a block with a file, nil if it has none that other providers can read.
func anthropicFile(v []byte) *File {
	source := member(v, "source")
	name := text(v, "title")
	switch data := text(source, "data"); {
	case data != nil && plain(member(source, "type")) == "text":
		return &File{Type: quoted("text/plain"), Name: name, Data: quoted(base64.StdEncoding.EncodeToString([]byte(plain(data))))}
	case data != nil:
		return &File{Type: text(source, "media_type"), Name: name, Data: data}
	case text(source, "url") != nil:
		kind := "image/*"
		if plain(member(v, "type")) == "document" {
			kind = "application/pdf"
		}
		return &File{Type: quoted(kind), Name: name, URL: text(source, "url")}
	case text(source, "file_id") != nil && hasType(v, "image"):
		return &File{Type: quoted("image/*")} // kept at Anthropic
	}
	return nil
}
