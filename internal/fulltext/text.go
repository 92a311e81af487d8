package fulltext

import (
	"bytes"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

// Extractor reads the searchable text of stored messages. The zero value is ready, and reuses its
// memory.
type Extractor struct {
	m    message.Message
	text []byte
}

// Text returns the role of a stored message ("system", "user", "assistant" or "tool") and its text:
// what was said, and the values in tool calls and results. Media and reasoning are left out. The
// text is valid until the next call.
func (x *Extractor) Text(stored []byte) (role string, text []byte) {
	x.text = x.text[:0]
	if role = x.readPlain(stored); role != "" {
		return role, x.text
	}
	return x.readAny(stored)
}

// readAny is Text for a message of any format.
func (x *Extractor) readAny(stored []byte) (role string, text []byte) {
	m := &x.m
	defer m.Forget()
	if x.text = x.text[:0]; m.Read(stored) != nil {
		return "", nil
	}
	for i := range m.Parts {
		switch p := &m.Parts[i]; {
		case p.Kind == message.KindReasoning, p.Kind == message.KindMedia, p.Kind == message.KindMarker, p.Raw.None():
		case p.Kind == message.KindText && !p.Text.None():
			x.add(p.Text.Of(stored))
		default:
			x.walk(p.Raw.Of(stored), 0)
		}
	}
	switch {
	case m.Role == message.RoleSystem:
		role = "system"
	case m.Role == message.RoleTool, m.Role != message.RoleAssistant && !m.Begins && m.Has(message.KindResult):
		role = "tool"
	case m.Role == message.RoleUser:
		role = "user"
	default:
		role = "assistant"
	}
	return role, x.text
}

// add appends a JSON string as a line.
func (x *Extractor) add(quoted []byte) {
	if len(quoted) <= 2 {
		return
	}
	if len(x.text) > 0 {
		x.text = append(x.text, '\n')
	}
	x.text = jsonscan.Unescape(x.text, quoted)
}

const (
	// maxDepth is how deep the values in a tool's input or output are searched.
	maxDepth = 16
	// blobLen is the length from which a string without a space is taken for encoded data.
	blobLen = 1024
)

// walk adds the strings and numbers in a JSON value of a part.
func (x *Extractor) walk(v []byte, depth int) {
	switch {
	case len(v) == 0 || depth > maxDepth:
	case v[0] == '"':
		if !isBlob(v) {
			from := len(x.text)
			x.add(v)
			x.decodeNested(from, depth)
		}
	case v[0] == '[':
		for list := jsonscan.Array(v, 0); list.Next(); {
			x.walk(list.Value(), depth+1)
		}
	case v[0] == '{':
		x.walkObject(v, depth)
	case v[0] == '-' || v[0] >= '0' && v[0] <= '9':
		x.text = append(append(x.text, '\n'), v...)
	}
}

// decodeNested decodes the strings in x.text[from:] if that is a JSON object or array, and empties
// those that are encoded data. OpenAI's arguments and most tool results are JSON in a string, in
// which Python writes Zürich as Z\u00fcrich.
func (x *Extractor) decodeNested(from, depth int) {
	nested := x.text[from:]
	if at := jsonscan.SkipSpace(nested, 0); at == len(nested) || nested[at] != '{' && nested[at] != '[' || depth > maxDepth {
		return
	}
	if _, _, err := jsonscan.Document(nested); err != nil {
		return
	}
	c := cursor{b: bytes.Clone(nested)}
	for x.text = x.text[:from]; ; {
		n := bytes.IndexByte(c.b[c.at:], '"')
		if n < 0 {
			x.text = append(x.text, c.b[c.at:]...)
			return
		}
		x.text = append(x.text, c.b[c.at:c.at+n+1]...)
		c.at += n
		if quoted, inner := c.str(), len(x.text); !isBlob(quoted) {
			x.text = jsonscan.Unescape(x.text, quoted)
			x.decodeNested(inner, depth+1)
		}
		x.text = append(x.text, '"')
	}
}

func (x *Extractor) walkObject(v []byte, depth int) {
	start := len(x.text)
	for o := jsonscan.Object(v, 0); o.Next(); {
		key, value := o.Key(), o.Value()
		switch name := string(key[1 : len(key)-1]); {
		case name == "type" && unsearchedTypes[string(value)]:
			x.text = x.text[:start] // the type may come last
			return
		case name == "type" && (depth == 0 || string(value) == `"text"`):
		case unsearchedFields[name], depth == 0 && envelopeFields[name]:
		default:
			x.walk(value, depth+1)
		}
	}
}

// isBlob reports whether a JSON string is a data URL or base64.
func isBlob(quoted []byte) bool {
	if head := quoted[:min(len(quoted), 128)]; bytes.HasPrefix(head, []byte(`"data:`)) && bytes.Contains(head, []byte(";base64,")) {
		return true
	}
	return len(quoted) > blobLen && !bytes.ContainsFunc(quoted[1:blobLen], func(r rune) bool {
		return r >= 0x80 || asciiWord[r] == 0 && r != '+' && r != '/' && r != '-' && r != '_'
	})
}

func setOf(names ...string) map[string]bool {
	set := make(map[string]bool, len(names))
	for _, name := range names {
		set[name] = true
	}
	return set
}

var (
	// envelopeFields of a part identify it, and are no content.
	envelopeFields = setOf("id", "role", "seq", "token_count", "inserted_at", "metadata", "status", "state", "index")
	// unsearchedFields and unsearchedTypes are ids, media and reasoning, at any depth.
	unsearchedFields = setOf("tool_call_id", "tool_use_id", "call_id", "toolCallId", "toolUseId", "cache_control",
		"signature", "thoughtSignature", "thought_signature", "encrypted_content", "providerMetadata", "providerOptions",
		"callProviderMetadata", "inlineData", "inline_data", "fileData", "file_data", "image_url", "bytes",
		"reasoning_content", "reasoning_details", "reasoningContent")
	unsearchedTypes = setOf(`"image"`, `"image_url"`, `"input_image"`, `"image-data"`, `"file-data"`, `"media"`,
		`"base64"`, `"input_audio"`, `"input_file"`, `"computer_screenshot"`, `"thinking"`, `"redacted_thinking"`, `"reasoning"`)
)
