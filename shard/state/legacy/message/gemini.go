package message

import "github.com/fastpaca/context-store/internal/jsonscan"

// Gemini is Google's Gemini: parts have no type, and calls may have no id. Then a result belongs to
// the call of the turn before that has its place.
const Gemini Shape = "gemini"

var _ = register(provider{
	formats: []*format{{
		shape: Gemini, decode: decodeGemini,
	}},
	members: []rule{
		{name: "functionCall", kind: KindCall, shape: Gemini, ids: []string{"id"}},
		{name: "functionResponse", kind: KindResult, shape: Gemini, ids: []string{"id"}},
		{name: "function_call", kind: KindCall, shape: Gemini, ids: []string{"id"}},
		{name: "function_response", kind: KindResult, shape: Gemini, ids: []string{"id"}},
		{name: "inlineData", kind: KindMedia, shape: Gemini},
		{name: "inline_data", kind: KindMedia, shape: Gemini},
		{name: "fileData", kind: KindMedia, shape: Gemini},
		{name: "file_data", kind: KindMedia, shape: Gemini},
		{name: "thought", kind: KindReasoning, shape: Gemini, with: "text"},
		{name: "text", kind: KindText, shape: Gemini, list: "parts"},
		// These tools run at Google; call and result stand in the same turn.
		{name: "executableCode", kind: KindOther, shape: Gemini},
		{name: "executable_code", kind: KindOther, shape: Gemini},
		{name: "codeExecutionResult", kind: KindOther, shape: Gemini},
		{name: "code_execution_result", kind: KindOther, shape: Gemini},
		{name: "toolCall", kind: KindOther, shape: Gemini},
		{name: "tool_call", kind: KindOther, shape: Gemini},
		{name: "toolResponse", kind: KindOther, shape: Gemini},
		{name: "tool_response", kind: KindOther, shape: Gemini},
		// A signature may come alone, at the end of a stream. It has to go back.
		{name: "thoughtSignature", kind: KindOther, shape: Gemini, weak: true},
		{name: "thought_signature", kind: KindOther, shape: Gemini, weak: true},
	},
})

func decodeGemini(m *Message, p *Part) []Piece {
	raw := p.Raw.Of(m.b)
	piece := Piece{Kind: p.Kind, ID: p.IDRaw.Of(m.b), Signature: text(raw, "thoughtSignature", "thought_signature"), Owner: Gemini}
	switch p.Kind {
	case KindCall:
		call := member(raw, "functionCall", "function_call")
		piece.Name, piece.Value = text(call, "name"), member(call, "args", "arguments")
	case KindResult:
		result := member(raw, "functionResponse", "function_response")
		piece.Name, piece.Signature = text(result, "name"), nil
		piece.Output, piece.Failed = geminiOutput(member(result, "response"))
		for _, part := range elements(member(result, "parts")) {
			if f := geminiFile(part); f != nil {
				piece.Output = append(piece.Output, Piece{Kind: KindMedia, Media: *f})
			}
		}
	case KindText, KindReasoning:
		piece.Text = p.Text.Of(m.b)
		if len(piece.Text) == 0 {
			return nil
		}
	case KindMedia:
		f := geminiFile(raw)
		if f == nil {
			return nil
		}
		piece.Media = *f
	default:
		return nil
	}
	return []Piece{piece}
}

// geminiFile reads a part with a file, nil if it has none.
func geminiFile(v []byte) *File {
	if f := member(v, "inlineData", "inline_data"); text(f, "data") != nil {
		return &File{Type: text(f, "mimeType", "mime_type"), Name: text(f, "displayName", "display_name"), Data: text(f, "data")}
	}
	if f := member(v, "fileData", "file_data"); text(f, "fileUri", "file_uri") != nil {
		return &File{Type: text(f, "mimeType", "mime_type"), URL: text(f, "fileUri", "file_uri")}
	}
	return nil
}

// geminiOutput reads the object that a function returned. By convention one with nothing but
// "output" or "error" stands for that value.
func geminiOutput(response []byte) (output []Piece, failed bool) {
	var only, key []byte
	n := 0
	if len(response) > 0 && response[0] == '{' {
		for o := jsonscan.ValidObject(response, 0); o.Next(); n++ {
			key, only = o.Key(), o.Value()
		}
	}
	if n == 1 && isMember(key, "output", "result", "error") {
		return outputOf(only, textPart), jsonscan.Equal(key, "error")
	}
	return outputOf(response, textPart), false
}
