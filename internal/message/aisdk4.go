package message

import "github.com/fastpaca/context-store/internal/jsonscan"

// Version 4 of the ai-sdk keeps files in "experimental_attachments", beside the content. Its calls
// are in "toolInvocations", and since 4.2 also nested in parts of the type "tool-invocation".

// addAISDK4 adds the files and calls that stand beside the content.
func (m *Message) addAISDK4() {
	var list Span
	var kind Kind
	switch m.Role {
	case RoleUser:
		list, kind = m.find(m.top, "experimental_attachments"), KindMedia
	case RoleAssistant:
		list, kind = m.find(m.top, "toolInvocations"), KindCallResult
	}
	if list.None() || m.b[list.From] != '[' || m.Has(kind) || m.Has(KindCall) || m.hasField("tool_calls") {
		return // there are none, or they are copies
	}
	for each := jsonscan.ValidArray(m.b, list.From); each.Next(); {
		p := Part{Kind: kind, Shape: AISDK, Raw: Span{each.Start(), each.Start() + len(each.Value())}}
		if m.b[p.Raw.From] != '{' {
			continue
		}
		if kind == KindCallResult {
			m.tie(&p, Lookup(m.b, p.Raw, "toolCallId"))
			p.Open = !m.hasReturned(p.Raw)
		}
		m.Parts = append(m.Parts, p)
	}
}

// toolInvocation returns the call of version 4 in a part, nothing if it has a later version.
func (m *Message) toolInvocation(p *Part) Span {
	if nested := Lookup(m.b, p.Raw, "toolInvocation"); !nested.None() || m.inContent(p) {
		return nested
	}
	return p.Raw
}

// hasReturned reports whether a call of version 4 has its result. Version 3 has no state.
func (m *Message) hasReturned(call Span) bool {
	state := Lookup(m.b, call, "state")
	return m.is(state, "result") || state.None() && !Lookup(m.b, call, "result").None()
}

// fromToolInvocation returns the part that later versions have for a call of version 4. meta is the
// "providerMetadata" that Mastra keeps beside it.
func (m *Message) fromToolInvocation(call Span, meta []byte) []byte {
	old, state := call.Of(m.b), "input-available"
	errorText := text(old, "errorText")
	switch written := text(old, "state"); {
	// Mastra adds the states of later versions, and "isError".
	case isMember(written, "output-error", "output-denied"):
		state = plain(written)
	case m.hasReturned(call) && isTrue(old, "isError"):
		state = "output-error"
		if errorText == nil {
			errorText = quoted(string(valueText(member(old, "result"))))
		}
	case m.hasReturned(call):
		state = "output-available"
	}
	return jsonObject("toolName", text(old, "toolName"), "state", state, "input", member(old, "args"), "output", member(old, "result"),
		"errorText", errorText, "approval", member(old, "approval"), "callProviderMetadata", meta)
}

// decodeAISDK4Reasoning reads {"type":"reasoning","reasoning":"...","details":[...]}. Mastra has
// the text only in the details.
func decodeAISDK4Reasoning(part []byte) Piece {
	piece := Piece{Kind: KindReasoning, Text: said(part, "reasoning")}
	for _, words := range textOf(member(part, "details")) {
		piece.Text = words.Text
	}
	// A signature is Claude's, and is valid for the text of its own detail only.
	if details := jsonscan.List(member(part, "details")); len(details) == 1 {
		if signature := text(details[0], "signature"); signature != nil {
			piece.Signature, piece.Owner = signature, Anthropic
		}
	}
	return piece
}
