package message

import (
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// inContent reports whether a part is an element of the list of parts, and not a field beside it.
func (m *Message) inContent(p *Part) bool {
	return p.Raw.From > m.Content.From && p.Raw.To < m.Content.To
}

// hasField reports whether the message has one of these fields beside its content. SDKs write out
// what is not set, so null does not count.
func (m *Message) hasField(names ...string) bool {
	return slices.ContainsFunc(m.top, func(f field) bool { return m.b[f.value.From] != 'n' && isMember(f.key.Of(m.b), names...) })
}

// jsonArray returns the JSON array of the elements.
func jsonArray(elements [][]byte) []byte {
	n := 2
	for _, e := range elements {
		n += len(e) + 1
	}
	return appendArray(make([]byte, 0, n), elements)
}

func appendArray(dst []byte, elements [][]byte) []byte {
	dst = append(dst, '[')
	for i, e := range elements {
		if i > 0 {
			dst = append(dst, ',')
		}
		dst = append(dst, e...)
	}
	return append(dst, ']')
}

// setMeta keeps the ai-sdk's metadata of a part, and finds the signature in it.
func (p *Piece) setMeta(meta []byte) {
	if len(meta) == 0 || meta[0] != '{' {
		return
	}
	p.Meta = meta
	for _, known := range [...]struct {
		provider, name string
		owner          Shape
	}{
		{"anthropic", "signature", Anthropic}, {"anthropic", "redactedData", Anthropic},
		{"bedrock", "signature", Bedrock}, {"bedrock", "redactedData", Bedrock},
		{"google", "thoughtSignature", Gemini}, {"vertex", "thoughtSignature", Gemini},
	} {
		if s := text(member(meta, known.provider), known.name); s != nil {
			p.Signature, p.Owner = s, known.owner
			if known.name == "redactedData" {
				p.Text = nil
			}
			return
		}
	}
}

// isMember reports whether key, a JSON string, is one of names.
func isMember(key []byte, names ...string) bool {
	if len(key) < 2 {
		return false
	}
	if jsonscan.HasEscapes(key) {
		return slices.ContainsFunc(names, func(name string) bool { return jsonscan.Equal(key, name) })
	}
	for _, name := range names {
		if string(key[1:len(key)-1]) == name {
			return true
		}
	}
	return false
}
