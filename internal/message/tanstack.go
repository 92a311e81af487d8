package message

// The UI messages of TanStack AI have a call and its result as two parts of the assistant's message:
//
//	{"type":"tool-call","id":"c1","name":"stock","arguments":"{}","state":"complete","output":17}
//	{"type":"tool-result","toolCallId":"c1","content":"17","state":"complete"}
//
// By their types they would be the AI SDK's unfinished tools named "call" and "result". They are read
// as parts of the shape Own instead.

// adoptTanStack reports whether p, which looks like a tool of a UIMessage, is TanStack's. If so, it
// makes p a call or a result.
func (m *Message) adoptTanStack(p *Part, state Span) bool {
	typ := Lookup(m.b, p.Raw, "type")
	switch {
	case p.ID == 0 && m.is(typ, "tool-call") && m.isString(Lookup(m.b, p.Raw, "name")):
		m.tie(p, Lookup(m.b, p.Raw, "id"))
		p.Kind = KindCall
	case m.is(typ, "tool-result") && isMember(state.Of(m.b), "complete", "error"):
		p.Kind = KindResult
	default:
		return false
	}
	p.Shape, p.Open = Own, false
	return true
}

// finishTanStack finds the calls whose only result is their field "output", as after a tool that has
// run in the browser.
func (m *Message) finishTanStack() {
	answered := map[uint64]bool{}
	for i := range m.Parts {
		if p := &m.Parts[i]; p.Kind == KindResult {
			answered[p.ID] = true
		}
	}
	for i := range m.Parts {
		p := &m.Parts[i]
		if m.isTanStackCall(p) && !answered[p.ID] && !Lookup(m.b, p.Raw, "output").None() {
			p.Kind = KindCallResult
		}
	}
}

func (m *Message) isTanStackCall(p *Part) bool {
	return p.Shape == Own && m.is(Lookup(m.b, p.Raw, "type"), "tool-call")
}
