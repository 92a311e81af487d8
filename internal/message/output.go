package message

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// outputSlot is the place of a tool's output in a message, with the JSON that surrounds a text
// there.
type outputSlot struct {
	at            Span
	before, after string
	// files is a list of files beside the output, which go with it.
	files Span
	// screen says that the place accepts only an image. A blank one is written in place of the text.
	screen bool
}

// slot returns where the output of part i stands. Its span is empty if the part has no output that
// a text can replace.
func (m *Message) slot(i int) outputSlot {
	known := m.knownSlot(i)
	if output := m.strayOutput(i, known); output != nil {
		return m.straySlot(&m.Parts[i], output)
	}
	return known
}

// knownSlot is slot for the fields that the format of the part has for an output.
func (m *Message) knownSlot(i int) outputSlot {
	p := &m.Parts[i]
	in := func(s Span, names ...string) Span { return Lookup(m.b, s, names...) }
	switch {
	case p.Kind == KindText && m.Role == RoleTool: // Ollama's results name no call
		return outputSlot{at: p.Text}
	case p.Kind == KindCallResult && p.Shape == AISDK && !isTrue(p.Raw.Of(m.b), "providerExecuted"):
		if old := m.toolInvocation(p); !old.None() {
			return outputSlot{at: in(old, "result", "errorText")}
		}
		return outputSlot{at: in(p.Raw, "output", "errorText")}
	case p.Kind == KindCallResult && p.Shape == Own:
		return outputSlot{at: in(p.Raw, "output")}
	case p.Kind != KindResult || m.hosted(p):
	case p.Shape == Interactions:
		return outputSlot{at: in(p.Raw, "result")}
	case p.Shape == Chat && m.list == "parts":
		return outputSlot{at: p.Raw, before: `[{"type":"text","text":`, after: `}]`}
	case p.Shape == Chat:
		return outputSlot{at: p.Raw, files: m.listAt(m.find(m.top, "images"))}
	case p.Shape == Anthropic && isMember(m.TypeOf(i), "tool_result", "mcp_tool_result"):
		return outputSlot{at: in(p.Raw, "content")}
	case p.Shape == Responses:
		return m.responsesSlot(i)
	case p.Shape == Gemini:
		result := in(p.Raw, "functionResponse", "function_response")
		slot := outputSlot{at: in(result, "response"), before: `{"output":`, after: `}`, files: m.listAt(in(result, "parts"))}
		if member(slot.at.Of(m.b), "error") != nil { // it must not turn into a success
			slot.before = `{"error":`
		}
		return slot
	case p.Shape == Bedrock:
		return outputSlot{at: in(in(p.Raw, "toolResult"), "content"), before: `[{"text":`, after: `}]`}
	case p.Shape == AISDKModel:
		output := in(p.Raw, "output")
		if output.None() {
			return outputSlot{at: in(p.Raw, "result", "error")}
		}
		if m.is(in(output, "type"), "execution-denied") {
			return outputSlot{at: output, before: `{"type":"execution-denied","reason":`, after: `}`}
		}
		if typ := in(output, "type"); m.isString(typ) && jsonscan.HasPrefix(typ.Of(m.b), "error") {
			return outputSlot{at: output, before: `{"type":"error-text","value":`, after: `}`}
		}
		return outputSlot{at: output, before: `{"type":"text","value":`, after: `}`}
	case p.Shape == Own:
		return outputSlot{at: m.ownOutput(p)}
	}
	return outputSlot{}
}

// listAt returns s if it is an array, else nothing.
func (m *Message) listAt(s Span) Span {
	if !m.isArray(s) {
		return Span{}
	}
	return s
}

// responsesSlot is knownSlot for a result of Responses, of any type. The text gets the form that the
// output has.
func (m *Message) responsesSlot(i int) outputSlot {
	at := Lookup(m.b, m.Parts[i].Raw, "output")
	output := at.Of(m.b)
	var first []byte
	if m.isArray(at) {
		if list := jsonscan.ValidArray(output, 0); list.Next() {
			first = list.Value()
		}
	}
	switch typ := m.TypeOf(i); {
	case isMember(typ, "function_call_output"): // a string is always valid, whatever the tool's data look like
	case isMember(typ, "function_call_result"):
		return outputSlot{at: at, before: `{"type":"text","text":`, after: `}`}
	case isMember(typ, "computer_call_result"):
		return outputSlot{at: at, before: `{"type":"computer_screenshot","data":`, after: `}`, screen: true}
	case isMember(typ, "computer_call_output"):
		return outputSlot{at: at, before: `{"type":"computer_screenshot","image_url":`, after: `}`, screen: true}
	case member(first, "outcome") != nil:
		return outputSlot{at: at, before: shellOutput, after: `,"stderr":"","outcome":` + string(shellOutcome(output)) + `}]`}
	case hasType(first, "output_text"):
		return outputSlot{at: at, before: `[{"type":"output_text","text":`, after: `,"annotations":[]}]`}
	}
	return outputSlot{at: at}
}

// shellOutput begins the output of a shell, which has an element for each command.
const shellOutput = `[{"stdout":`

// shellOutcome returns the outcome of the first command that has failed, or else of the last.
func shellOutcome(commands []byte) (outcome []byte) {
	for _, command := range jsonscan.List(commands) {
		if v := member(command, "outcome"); v != nil {
			outcome = v
		}
		if string(member(outcome, "exit_code", "exitCode")) != "0" {
			break
		}
	}
	return outcome
}

// shellText returns what the commands of a shell have printed.
func shellText(commands []byte) []byte {
	var texts [][]byte
	for _, command := range jsonscan.List(commands) {
		for _, printed := range textOf(text(command, "stdout"), text(command, "stderr")) {
			texts = append(texts, valueText(printed.Text))
		}
	}
	return bytes.Join(texts, []byte("\n"))
}

// OutputText returns the output of the tool result in part i as plain text: its texts, and other
// JSON as written, without files. ok is false if the part is no result, or one whose provider
// accepts no text in its place. The text is valid until m is used again.
func (m *Message) OutputText(i int) (text []byte, ok bool) {
	p, slot := &m.Parts[i], m.slot(i)
	at := slot.at
	switch {
	case at.None():
		return nil, false
	case slot.screen:
		return nil, true
	case slot.before == shellOutput:
		return shellText(at.Of(m.b)), true
	case m.isString(at):
		return m.textOf(at), true
	}
	result := Piece{Output: []Piece{{Kind: KindOther, Value: at.Of(m.b)}}}
	if p.Shape == Responses && isMember(m.TypeOf(i), "function_call_result") {
		result.Output = outputOf(agentsOutput(at.Of(m.b)), anyOutput)
	} else if pieces := m.piecesOf(i); len(pieces) > 0 {
		result = pieces[len(pieces)-1]
	}
	result.liftFiles()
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
	put := func(at Span, json string) {
		dst = append(append(dst, m.b[done:at.From]...), json...)
		done = at.To
	}
	for i := range m.Parts {
		slot := m.slot(i)
		if slot.at.None() || slot.at.From < done {
			continue
		}
		text := replace(i)
		if text == nil {
			continue
		}
		if slot.screen {
			text = []byte(BlankScreen)
		}
		if !slot.files.None() && slot.files.From < slot.at.From {
			put(slot.files, "[]")
		}
		put(slot.at, slot.before)
		dst = append(jsonscan.AppendQuoted(dst, string(text)), slot.after...)
		if slot.files.From > slot.at.From {
			put(slot.files, "[]")
		}
	}
	return append(dst, m.b[done:]...)
}

// signedThinking reports whether the piece is thinking that Claude has bound to the messages before
// it.
func (p *Piece) signedThinking() bool {
	return p.Kind == KindReasoning && len(p.Signature) > 0 && (p.Owner == Anthropic || p.Owner == Bedrock)
}
