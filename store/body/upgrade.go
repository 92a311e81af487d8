package body

import "github.com/fastpaca/context-store/internal/message"

// checkReadable rejects the message in p.read, which stands at raw, if some node of the cluster may
// be unable to read its shape. That node would leave the message out of its windows.
func (p *Parser) checkReadable(raw span, at place) *Error {
	if !p.upgrading || !hasRecentShape(&p.read, raw.of(p.body)) {
		return nil
	}
	return refuse(NeedsUpgrade, `the shape of "`+at.path("")+`"`)
}

// hasRecentShape reports whether the builds before state machine version 4 reject m, whose text is
// json.
func hasRecentShape(m *message.Message, json []byte) bool {
	content := message.Lookup(json, message.Span{To: len(json)}, "content")
	switch {
	case !m.Library:
		return false
	case m.Shape == message.Interactions:
		// Steps without content were accepted, as items of OpenAI Responses.
		return !content.None()
	case m.Shape == message.Gemini && m.RoleRaw.None():
		return true
	}
	// Mastra nests its parts.
	return !content.None() && !message.Lookup(json, content, "format").None()
}
