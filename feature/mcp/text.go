package mcp

import (
	"bytes"
	"encoding/json"

	"github.com/fastpaca/context-store/internal/fulltext"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

// readableText returns the role and the text of a stored message. That is the text that search
// scans, unless the message has a structured tool result: search keeps only its strings and
// numbers, and a row makes no sense without its keys and booleans.
func readableText(stored []byte) (role string, text []byte) {
	role, text = new(fulltext.Extractor).Text(stored)
	var m message.Message
	if m.Read(stored) != nil {
		return role, text
	}
	var lines [][]byte
	structured := false
	for block := range m.Blocks(message.ForReading) {
		switch block.Kind {
		case message.KindReasoning, message.KindMedia:
			continue
		case message.KindCall:
			lines = append(lines, []byte(block.Name))
		}
		if block.Kind == message.KindText || !isContainer(block.Text) {
			lines = append(lines, bytes.Clone(block.Text))
			continue
		}
		lines = append(lines, decodeStrings(block.Text))
		structured = structured || block.Kind == message.KindResult
	}
	if !structured {
		return role, text
	}
	return role, bytes.Join(lines, []byte("\n"))
}

// isContainer reports whether text is a JSON object or array.
func isContainer(text []byte) bool {
	text = bytes.TrimSpace(text)
	return len(text) > 0 && (text[0] == '{' || text[0] == '[') && json.Valid(text)
}

// decodeStrings returns JSON as search reads it when a tool returns it in a string: with its
// escapes decoded, so that Z\u00fcrich matches Zürich, and without encoded files.
func decodeStrings(container []byte) []byte {
	result := []byte(`{"role":"tool","tool_call_id":"call","content":`)
	result = jsonscan.AppendQuoted(result, string(container))
	result = append(result, '}')
	_, text := new(fulltext.Extractor).Text(result)
	return text
}
