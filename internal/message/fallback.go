package message

// If one of Claude's models declines in mid-reply, another may take over. A "fallback" block marks that
// place. Claude rejects a request with the thinking or the unanswered calls from before the last such
// block, and no application runs those calls. The text and the block itself stay.

// precedesFallback reports whether part i is the output of a model that another has taken over from.
func (m *Message) precedesFallback(i int) bool {
	if m.Role != RoleAssistant || m.Shape != Anthropic {
		return false
	}
	x := m.indexed()
	if !x.soughtFallback {
		x.soughtFallback = true
		for k := range m.Parts {
			if m.Parts[k].Kind == KindOther && isMember(m.TypeOf(k), "fallback") {
				x.fallback = k
			}
		}
	}
	return i < x.fallback
}

// dropAbandoned omits the thinking and the unanswered calls that precede a fallback in the message at hand.
func (c *conversation) dropAbandoned(from *stored) {
	m := c.m
	if !m.precedesFallback(0) {
		return
	}
	answered := map[uint64]bool{} // the calls that have run at Anthropic
	for _, p := range m.Parts {
		if p.Kind == KindResult {
			answered[p.ID] = true
		}
	}
	from.omitPieces(NotConverted, func(p *Piece) bool {
		part := &m.Parts[p.part]
		isOpenCall := part.Kind == KindCall && !answered[part.ID]
		return m.precedesFallback(p.part) && (isOpenCall || part.Kind == KindReasoning)
	})
}
