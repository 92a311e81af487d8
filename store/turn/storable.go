package turn

import (
	"math"
	"strconv"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

// An append rejects a message that looks like a mistake, such as a question with "content":[]. Some
// providers accept those, and a turn must not fail where the provider alone would reply. So the
// context gets the nearest message that it accepts.

// IsStorable reports whether an append accepts the shape of a message.
func IsStorable(json []byte) bool {
	var m message.Message
	if m.Read(json) != nil || !m.Fits() {
		return false
	}
	seen := map[string]bool{}
	for _, f := range jsonscan.ParseFields(json) {
		if !isAccepted(f, seen) {
			return false
		}
	}
	return true
}

// isAccepted checks a field that the store reads, and adds it to seen. It accepts all others.
func isAccepted(f jsonscan.Field, seen map[string]bool) bool {
	valid := true
	switch f.Name {
	case "role", "parts":
	case "metadata":
		valid = f.Value[0] == '{'
	case "token_count":
		n, err := strconv.ParseUint(string(f.Value), 10, 64)
		valid = err == nil && n <= math.MaxInt32
	default:
		return true
	}
	valid = valid && !seen[f.Name]
	seen[f.Name] = true
	return valid
}

// Storable returns the messages in a form that an append accepts. An item of an unknown shape
// becomes a text with the given role. A message with neither role nor type stays as it is, since no
// provider accepts that.
func Storable(messages [][]byte, role string) [][]byte {
	storable := make([][]byte, len(messages))
	for i, json := range messages {
		storable[i] = json
		if !IsStorable(json) {
			storable[i] = standIn(json, role)
		}
	}
	return storable
}

// standIn changes as little as possible: the fields that the store reads, then the content, and
// last the whole message.
func standIn(json []byte, role string) []byte {
	sent := jsonscan.ParseFields(json)
	if sent.Text("role") == "" && sent.Text("type") == "" {
		return json
	}
	var fields jsonscan.Fields
	seen := map[string]bool{}
	for _, f := range sent {
		if isAccepted(f, seen) {
			fields = append(fields, f)
		}
	}
	if kept := fields.Encode(); IsStorable(kept) {
		return kept
	}
	if sent.Text("role") != "" {
		role = sent.Text("role")
		repaired := fields.With("content", readableContent(sent)).Encode()
		if IsStorable(repaired) {
			return repaired
		}
	}
	quoted := jsonscan.Fields{{"role", quote(role)}, {"content", quote(string(fields.Without("id", "metadata").Encode()))}}
	// Responses finds its items by their ids, and its responses by the metadata.
	for _, name := range []string{"id", "metadata"} {
		if value := fields.Get(name); value != nil {
			quoted = quoted.With(name, value)
		}
	}
	return quoted.Encode()
}

// readableContent returns the content of a message as a text, or as a list of typed parts.
func readableContent(m jsonscan.Fields) []byte {
	content := m.Get("content")
	if content == nil || content[0] != '[' {
		return asText(content)
	}
	textType := "text"
	switch {
	case m.Text("type") != "message":
	case m.Text("role") == "assistant":
		textType = "output_text"
	default:
		textType = "input_text"
	}
	var parts [][]byte
	for _, part := range jsonscan.List(content) {
		switch {
		case string(part) == "null":
		case jsonscan.ParseFields(part).Text("type") != "":
			parts = append(parts, part)
		default:
			parts = append(parts, jsonscan.Fields{{"type", quote(textType)}, {"text", asText(part)}}.Encode())
		}
	}
	if len(parts) == 0 {
		return quote("")
	}
	return jsonscan.AppendList(nil, parts)
}

// asText returns a JSON string as it is, and any other value, or none, as a string.
func asText(value []byte) []byte {
	if len(value) > 0 && value[0] == '"' {
		return value
	}
	return quote(string(value))
}

func quote(text string) []byte { return jsonscan.AppendQuoted(nil, text) }
