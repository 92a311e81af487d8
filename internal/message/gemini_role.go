package message

var _ = register(provider{claim: (*Message).readRolelessContent})

// readRolelessContent reads a content of Gemini that has no role, and reports whether the message
// is one. Gemini takes it for the user's.
func (m *Message) readRolelessContent() bool {
	if m.list != "parts" || len(m.Parts) == 0 || m.HasMember("type") || !m.RoleRaw.None() && !m.isNull(m.RoleRaw) {
		return false
	}
	for i := range m.Parts {
		// A part with a type is one of this API, where a missing role is a mistake.
		if m.Parts[i].Shape != Gemini || m.TypeOf(i) != nil {
			return false
		}
	}
	m.Role = RoleUser
	if m.Has(KindCall) || m.Has(KindReasoning) {
		m.Role = RoleAssistant
	}
	m.RoleRaw, m.Library = Span{}, true
	return true
}

func (m *Message) isNull(s Span) bool { return m.b[s.From] == 'n' }
