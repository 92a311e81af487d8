package gateway

import (
	"bytes"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/upstream"
	"github.com/fastpaca/context-store/store/turn"
)

// The text of a request is what any provider has to count. A window's own count does not tell it:
// that includes reasoning and files, and clients may set token_count.

const (
	// Only samplePieces pieces of pieceBytes each are tokenized, evenly spread over the text, so that
	// a long window costs little.
	samplePieces, pieceBytes = 32, 256
	// leastPieces are tokenized of any text that is added to a measured one.
	leastPieces = 4
	// maxTextDepth is how deep text is nested: in the parts of a tool result in a message of a request.
	maxTextDepth = 8
)

// sentText measures the text of the turn's call.
func (x *exchange) sentText() upstream.Text {
	r := x.request
	if r.fields.Get("context_management") != nil {
		return upstream.Text{} // the client has told the provider to drop input
	}
	if x.turn.Reads != turn.WholeRequest {
		prompt, list := splitWindow(x.turn.Fields)
		return x.texts.measure(x.turn.id, prompt, list, x.Count)
	}
	prompt := r.fields.Get("system")
	if prompt == nil {
		prompt = r.fields.Get("instructions")
	}
	return x.texts.measure(x.turn.id, prompt, r.fields.Get(r.list), x.Count)
}

// splitWindow returns the values of turn.Window.Fields, which are those of an object without its
// braces. The messages come last.
func splitWindow(fields []byte) (system, list []byte) {
	if rest, found := bytes.CutPrefix(fields, []byte(`"system":`)); found {
		end, err := jsonscan.Value(rest, 0)
		if err != nil {
			return nil, nil
		}
		system, fields = rest[:end], rest[end:]
	}
	_, list, _ = bytes.Cut(fields, []byte(":"))
	return system, list
}

// addText returns the size of a text that continues with these messages.
func addText(before upstream.Text, messages [][]byte, count func([]byte) int) upstream.Text {
	texts := [][]byte{[]byte(`""`)} // it stands for the text before, which a compaction clears
	for _, m := range messages {
		texts = appendTexts(texts, m, maxTextDepth)
	}
	if texts[0] == nil {
		before = upstream.Text{}
	}
	added := measureTexts(texts, int(before.Bytes), count)
	return upstream.Text{Bytes: before.Bytes + added.Bytes, Tokens: before.Tokens + added.Tokens}
}

// appendTexts appends the JSON strings with text in a valid value of any protocol. It skips what it
// does not know.
func appendTexts(texts [][]byte, value []byte, depth int) [][]byte {
	if len(value) == 0 || depth == 0 {
		return texts
	}
	switch value[0] {
	case '"':
		return append(texts, value)
	case '[':
		elements := jsonscan.ValidArray(value, 0)
		for elements.Next() {
			texts = appendTexts(texts, elements.Value(), depth-1)
		}
	case '{':
		return appendTextsOfObject(texts, value, depth)
	}
	return texts
}

func appendTextsOfObject(texts [][]byte, object []byte, depth int) [][]byte {
	before := len(texts)
	var kind []byte
	fields := jsonscan.ValidObject(object, 0)
	for fields.Next() {
		switch string(jsonscan.Text(nil, fields.Key())) {
		case "type":
			kind = bytes.Trim(fields.Value(), `"`)
		case "system", "instructions", "messages", "input", "content", "text", "output", "tool_calls", "function", "arguments":
			texts = appendTexts(texts, fields.Value(), depth-1)
		}
	}
	switch string(kind) {
	case "", "message", "text", "input_text", "output_text", "tool_result", "function", "function_call", "function_call_output":
		return texts
	case "compaction": // the provider reads nothing before it
		clear(texts)
	}
	return texts[:before]
}

// measureTexts returns the size of JSON strings. It skips nil. If they continue a text of bytesBefore,
// they get only their share of the sample.
func measureTexts(texts [][]byte, bytesBefore int, count func([]byte) int) (size upstream.Text) {
	encoded := 0
	for _, raw := range texts {
		encoded += len(raw)
	}
	stride := min((bytesBefore+encoded)/samplePieces, encoded/leastPieces)
	stride = max(stride, pieceBytes)
	sample := make([]byte, 0, (encoded/stride+1)*pieceBytes)
	var unescaped []byte
	offset := 0 // within the current stride, whose start belongs to the sample
	for _, raw := range texts {
		if raw == nil {
			continue
		}
		unescaped = jsonscan.Unescape(unescaped[:0], raw)
		text := withoutInlineReasoning(unescaped)
		size.Bytes += uint64(len(text))
		for len(text) > 0 {
			n := min(stride-offset, len(text))
			if offset < pieceBytes {
				sample = append(sample, text[:min(n, pieceBytes-offset)]...)
			}
			text = text[n:]
			offset = (offset + n) % stride
		}
	}
	if len(sample) > 0 {
		size.Tokens = size.Bytes * uint64(count(sample)) / uint64(len(sample))
	}
	return size
}

// withoutInlineReasoning removes the reasoning that local servers leave in the text of a reply, and
// that their templates drop from later requests.
func withoutInlineReasoning(text []byte) []byte {
	for {
		_, after, found := bytes.Cut(text, []byte("</think>"))
		if !found {
			return text
		}
		text = after
	}
}
