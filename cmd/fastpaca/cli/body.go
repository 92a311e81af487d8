package cli

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/message"
)

// blob matches base64 data, such as a file or a signature, inside a part that is shown as JSON.
var blob = regexp.MustCompile(`[A-Za-z0-9+/_=-]{200,}`)

// bodyOf renders a message for people, in any provider's format: its text, and a labelled line for
// each other part.
func bodyOf(m client.Message) string {
	if m.Erased {
		return "(purged)"
	}
	var parsed message.Message
	var lines []string
	if parsed.Read(m.JSON) == nil {
		for i, part := range parsed.Parts {
			if !part.Empty && part.Kind != message.KindMarker {
				lines = append(lines, describePart(m.JSON, &parsed, i))
			}
		}
	}
	if len(lines) > 0 {
		return strings.Join(lines, "\n")
	}
	var fields map[string]json.RawMessage
	if json.Unmarshal(m.JSON, &fields) != nil {
		return string(m.JSON)
	}
	for _, name := range []string{"seq", "role", "id", "token_count", "inserted_at", "metadata"} {
		delete(fields, name)
	}
	rest, _ := json.Marshal(fields) // it was JSON
	return shortJSON(rest)
}

// describePart renders part i of m, which was read from raw.
func describePart(raw []byte, m *message.Message, i int) string {
	part := m.Parts[i]
	switch part.Kind {
	case message.KindText:
		return textOf(part.Text.Of(raw))
	case message.KindReasoning:
		text := part.Text
		if text.None() {
			text = message.Lookup(raw, part.Raw, "thinking")
		}
		return strings.TrimSpace("[reasoning] " + textOf(text.Of(raw)))
	case message.KindMedia:
		return "[attachment]"
	case message.KindCall:
		return describeCall(raw, part.Raw)
	case message.KindResult:
		if text, ok := m.OutputText(i); ok {
			return "[tool result] " + string(text)
		}
		return "[tool result] " + shortJSON(part.Raw.Of(raw))
	case message.KindCallResult:
		if text, ok := m.OutputText(i); ok {
			return describeCall(raw, part.Raw) + "\n[tool result] " + string(text)
		}
		return describeCall(raw, part.Raw)
	}
	return shortJSON(part.Raw.Of(raw))
}

// describeCall renders a tool call as its name and input, or as JSON if it lacks either.
func describeCall(raw []byte, part message.Span) string {
	call := part
	if inner := message.Lookup(raw, part, "function", "functionCall", "function_call", "toolUse"); !inner.None() {
		call = inner
	}
	name := message.Lookup(raw, call, "name", "toolName")
	input := message.Lookup(raw, call, "arguments", "input", "args", "payload")
	if name.None() || input.None() {
		return "[tool call] " + shortJSON(part.Of(raw))
	}
	return "[tool call] " + textOf(name.Of(raw)) + " " + textOf(input.Of(raw))
}

// textOf returns the text of a JSON string, and any other value as JSON.
func textOf(value []byte) string {
	var text string
	if json.Unmarshal(value, &text) == nil {
		return text
	}
	return shortJSON(value)
}

// shortJSON returns JSON without white space and base64 data.
func shortJSON(raw []byte) string {
	var b bytes.Buffer
	if json.Compact(&b, raw) == nil {
		raw = b.Bytes()
	}
	return blob.ReplaceAllString(string(raw), "...")
}
