package message

import "github.com/fastpaca/context-store/internal/jsonscan"

// Bedrock is Amazon Bedrock's Converse: blocks have no type, but one member that names their kind.
const Bedrock Shape = "bedrock"

var _ = register(provider{
	formats: []*format{{
		shape: Bedrock, decode: decodeBedrock,

		// Claude rejects a document beside a result.

	}},
	members: []rule{
		{name: "toolUse", kind: KindCall, shape: Bedrock, ids: []string{"toolUseId"}},
		{name: "toolResult", kind: KindResult, shape: Bedrock, ids: []string{"toolUseId"}},
		{name: "reasoningContent", kind: KindReasoning, shape: Bedrock},
		{name: "image", kind: KindMedia, shape: Bedrock},
		{name: "document", kind: KindMedia, shape: Bedrock},
		{name: "video", kind: KindMedia, shape: Bedrock},
		{name: "audio", kind: KindMedia, shape: Bedrock},
		{name: "text", kind: KindText, shape: Bedrock, list: "content"},
		{name: "citationsContent", kind: KindOther, shape: Bedrock},
		{name: "searchResult", kind: KindOther, shape: Bedrock},
		{name: "guardContent", kind: KindOther, shape: Bedrock},
		{name: "cachePoint", kind: KindMarker, shape: Bedrock},
		{name: "toolAddition", kind: KindOther, shape: Bedrock},
		{name: "toolRemoval", kind: KindOther, shape: Bedrock},
	},
	whole: func(m *Message) {
		// Converse rejects a cache point right after a document, so clients put white space
		// between them. It has to stay.
		for i := 1; i+1 < len(m.Parts) && !m.Legacy; i++ {
			p, next := &m.Parts[i], &m.Parts[i+1]
			if p.Empty && p.Shape == Bedrock && len(p.Text.Of(m.b)) > len(`""`) && next.Kind == KindMarker && m.Parts[i-1].Kind == KindMedia {
				p.Kind, p.Empty = KindMarker, false
			}
		}
	},
})

func decodeBedrock(m *Message, p *Part) []Piece {
	raw := p.Raw.Of(m.b)
	switch p.Kind {
	case KindText:
		if p.Empty {
			return nil
		}
		return []Piece{{Kind: KindText, Text: p.Text.Of(m.b)}}
	case KindCall:
		call := member(raw, "toolUse")
		return []Piece{{Kind: KindCall, ID: p.IDRaw.Of(m.b), Name: text(call, "name"), Value: member(call, "input")}}
	case KindResult:
		result := member(raw, "toolResult")
		return []Piece{{
			Kind: KindResult, ID: p.IDRaw.Of(m.b), Failed: plain(text(result, "status")) == "error",
			Output: outputOf(member(result, "content"), func(v []byte) (Piece, bool) {
				if f := bedrockFile(v); f != nil {
					return Piece{Kind: KindMedia, Media: *f}, true
				}
				if json := member(v, "json"); json != nil {
					return Piece{Kind: KindOther, Value: json}, true
				}
				return textPart(v)
			}),
		}}
	case KindReasoning:
		reasoning := member(raw, "reasoningContent")
		if redacted := text(reasoning, "redactedContent"); redacted != nil {
			return []Piece{{Kind: KindReasoning, Signature: redacted, Owner: Bedrock}}
		}
		words := member(reasoning, "reasoningText")
		return []Piece{{Kind: KindReasoning, Text: said(words, "text"), Signature: text(words, "signature"), Owner: Bedrock}}
	case KindMedia:
		if f := bedrockFile(raw); f != nil {
			return []Piece{{Kind: KindMedia, Media: *f}}
		}
	case KindOther:
		v := member(raw, "citationsContent", "searchResult", "guardContent")
		return textOf(member(v, "title"), member(v, "content"), member(member(v, "text"), "text"))
	}
	return nil
}

// bedrockKinds are the formats that Converse names, by media type.
var bedrockKinds = map[string][2]string{
	"image/png": {"image", "png"}, "image/jpeg": {"image", "jpeg"}, "image/gif": {"image", "gif"}, "image/webp": {"image", "webp"},
	"application/pdf": {"document", "pdf"}, "text/plain": {"document", "txt"}, "text/markdown": {"document", "md"},
	"text/csv": {"document", "csv"}, "text/html": {"document", "html"},
	"application/msword": {"document", "doc"}, "application/vnd.ms-excel": {"document", "xls"},
	"application/vnd.openxmlformats-officedocument.wordprocessingml.document": {"document", "docx"},
	"application/vnd.openxmlformats-officedocument.spreadsheetml.sheet":       {"document", "xlsx"},
	"video/mp4": {"video", "mp4"}, "video/webm": {"video", "webm"}, "video/quicktime": {"video", "mov"},
}

// bedrockFile reads a block with a file, nil if it has none that other providers can read.
func bedrockFile(v []byte) *File {
	f := member(v, "image", "document", "video", "audio")
	data, format := text(member(f, "source"), "bytes"), plain(text(f, "format"))
	if data == nil {
		return nil
	}
	for kind, names := range bedrockKinds {
		if format == names[1] {
			return &File{Type: quoted(kind), Name: text(f, "name"), Data: data}
		}
	}
	if kind := extensions["."+format]; kind != "" {
		return &File{Type: quoted(kind), Data: data}
	}
	return nil
}

// isBlock reports whether v is an object with one member, as Converse wants it.
func isBlock(v []byte) bool {
	n := 0
	if v[0] == '{' {
		for o := jsonscan.ValidObject(v, 0); o.Next(); {
			n++
		}
	}
	return n == 1
}
