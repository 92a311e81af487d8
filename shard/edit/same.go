package edit

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/fastpaca/context-store/shard/state"
)

// canonical returns a message in a form that depends neither on white space, escapes and the order
// of fields, nor on the fields that the server sets. without names further fields to leave out.
// Numbers keep their spelling. It returns "" unless text is a JSON object.
func canonical(text []byte, without ...string) string {
	var fields map[string]any
	d := json.NewDecoder(bytes.NewReader(text))
	d.UseNumber()
	if d.Decode(&fields) != nil {
		return ""
	}
	for _, name := range append(without, "seq", "token_count", "inserted_at") {
		delete(fields, name)
	}
	if metadata, ok := fields["metadata"].(map[string]any); ok && len(metadata) == 0 {
		delete(fields, "metadata")
	}
	out, err := json.Marshal(fields) // sorts the fields
	if err != nil {
		return ""
	}
	return string(out)
}

// contentOf returns what a stored message has in common with a copy that lost its id or metadata.
func contentOf(stored []byte) string { return canonical(stored, "id", "metadata") }

// sameMessage reports whether fields, a message without its braces, is the stored message,
// perhaps in another spelling.
func sameMessage(stored, fields []byte) bool {
	if state.SameContent(stored, fields) { // the usual case, and much cheaper
		return true
	}
	sent := canonical(slices.Concat([]byte{'{'}, fields, []byte{'}'}))
	// Decoding turns every lone surrogate into U+FFFD, so texts with one may differ all the same.
	return sent != "" && sent == canonical(stored) && !bytes.ContainsRune([]byte(sent), '\uFFFD')
}
