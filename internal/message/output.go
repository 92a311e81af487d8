package message

import (
	"cmp"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// outputSlot is the place of a tool's output in a message, with the JSON that surrounds a text
// there.
type outputSlot struct {
	at            Span
	before, after string
}

// slot returns where the output of part i stands. Its span is empty if the part has no output that
// a text can replace.
func (m *Message) slot(i int) outputSlot {
	p := &m.Parts[i]
	in := func(s Span, names ...string) Span { return Lookup(m.b, s, names...) }
	switch {
	case p.Kind == KindText && m.Role == RoleTool: // Ollama's results name no call
		return outputSlot{at: p.Text}
	case p.Kind == KindCallResult && p.Shape == AISDK && !isTrue(p.Raw.Of(m.b), "providerExecuted"):
		if old := m.toolInvocation(p); !old.None() {
			return outputSlot{at: in(old, "result")}
		}
		return outputSlot{at: in(p.Raw, "output", "errorText")}
	case p.Kind != KindResult || m.hosted(p):
	case p.Shape == Interactions:
		return outputSlot{at: in(p.Raw, "result")}
	case p.Shape == Chat && m.list == "parts":
		return outputSlot{p.Raw, `[{"type":"text","text":`, `}]`}
	case p.Shape == Chat:
		return outputSlot{at: p.Raw}
	case p.Shape == Anthropic && isMember(m.TypeOf(i), "tool_result", "mcp_tool_result"):
		return outputSlot{at: in(p.Raw, "content")}
	case p.Shape == Responses && isMember(m.TypeOf(i), "function_call_result"):
		return outputSlot{in(p.Raw, "output"), `{"type":"text","text":`, `}`}
	case p.Shape == Responses && isMember(m.TypeOf(i), "function_call_output", "custom_tool_call_output", "local_shell_call_output", "apply_patch_call_output"):
		return outputSlot{at: in(p.Raw, "output")}
	case p.Shape == Gemini:
		response := in(in(p.Raw, "functionResponse", "function_response"), "response")
		if member(response.Of(m.b), "error") != nil { // it must not turn into a success
			return outputSlot{response, `{"error":`, `}`}
		}
		return outputSlot{response, `{"output":`, `}`}
	case p.Shape == Bedrock:
		return outputSlot{in(in(p.Raw, "toolResult"), "content"), `[{"text":`, `}]`}
	case p.Shape == AISDKModel:
		output := in(p.Raw, "output")
		if output.None() {
			return outputSlot{at: in(p.Raw, "result")}
		}
		if m.is(in(output, "type"), "execution-denied") {
			return outputSlot{output, `{"type":"execution-denied","reason":`, `}`}
		}
		if typ := in(output, "type"); m.isString(typ) && jsonscan.HasPrefix(typ.Of(m.b), "error") {
			return outputSlot{output, `{"type":"error-text","value":`, `}`}
		}
		return outputSlot{output, `{"type":"text","value":`, `}`}
	case p.Shape == Own:
		if at := in(p.Raw, ownOutputs...); !at.None() {
			return outputSlot{at: at}
		}
		return outputSlot{at: in(cmp.Or(in(p.Raw, nestedNames[:]...), m.wrappedInData(p.Raw)), ownOutputs...)}
	}
	return outputSlot{}
}

// OutputText returns the output of the tool result in part i as plain text: its texts, and other
// JSON as written, without files. ok is false if the part is no result, or one whose provider
// accepts no text in its place. The text is valid until m is used again.
func (m *Message) OutputText(i int) (text []byte, ok bool) {
	p, at := &m.Parts[i], m.slot(i).at
	switch {
	case at.None():
		return nil, false
	case m.isString(at):
		return m.textOf(at), true
	}
	result := Piece{Output: []Piece{{Kind: KindOther, Value: at.Of(m.b)}}}
	if p.Shape == Responses && isMember(m.TypeOf(i), "function_call_result") {
		result.Output = outputOf(agentsOutput(at.Of(m.b)), anyOutput)
	} else if pieces := formats[p.Shape].decode(m, p); len(pieces) > 0 {
		result = pieces[len(pieces)-1]
	}
	if !slices.ContainsFunc(result.Output, func(o Piece) bool { return o.Kind != KindMedia }) {
		return nil, true
	}
	return jsonscan.Text(nil, result.outputText()), true
}

// AppendWithOutputs appends the message that m was read from, with other outputs in its tool
// results. replace is called for each part that OutputText accepts, in order, and returns the plain
// text that replaces the whole output, files included, or nil to keep it.
func (m *Message) AppendWithOutputs(dst []byte, replace func(i int) []byte) []byte {
	done := 0
	for i := range m.Parts {
		slot := m.slot(i)
		if slot.at.None() || slot.at.From < done {
			continue
		}
		if text := replace(i); text != nil {
			dst = append(append(dst, m.b[done:slot.at.From]...), slot.before...)
			dst = append(jsonscan.AppendQuoted(dst, string(text)), slot.after...)
			done = slot.at.To
		}
	}
	return append(dst, m.b[done:]...)
}

// signedThinking reports whether the piece is thinking that Claude has bound to the messages before
// it.
func (p *Piece) signedThinking() bool {
	return p.Kind == KindReasoning && len(p.Signature) > 0 && (p.Owner == Anthropic || p.Owner == Bedrock)
}
