package window

import (
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/ring"
)

// Facts are the flags and the aux that the log keeps beside a message, so that selecting a window
// does not read its JSON again. They follow from the message alone, and intake puts them into the
// command.

// FactsOf returns FactFlags and FlagSystem of a message.
func FactsOf(m *message.Message) uint16 {
	flags := uint16(ring.FlagRead)
	if m.Role == message.RoleSystem {
		flags |= ring.FlagSystem
	}
	results, thoughts, content := false, 0, 0
	for i := range m.Parts {
		switch p := &m.Parts[i]; {
		case p.Empty:
			flags |= ring.FlagEmpty
			continue
		case p.Kind == message.KindResult:
			results = true
		case p.Kind == message.KindReasoning:
			thoughts++
		case p.Kind == message.KindCompaction:
			flags |= ring.FlagCompaction
		case p.Kind == message.KindMarker:
			continue
		}
		content++
	}
	switch {
	case content == 0:
		flags |= ring.FlagBlank
	case thoughts == content:
		flags |= ring.FlagThought
	}
	switch {
	case m.Begins && !results:
		flags |= ring.FlagBegins
	case m.Role == message.RoleTool && !results:
		flags |= ring.FlagFollows
	case m.Item && !results:
		flags |= ring.FlagItem
	}
	return flags
}

// AppendFacts appends the aux of a message, nothing where it needs none. tokens has those of the
// parts, as far as they were counted.
func AppendFacts(dst []byte, m *message.Message, tokens []uint32) []byte {
	tools := false
	for i := range m.Parts {
		tools = tools || kindOf(&m.Parts[i]) != ring.PartOther
	}
	if len(m.Parts) < 2 && !tools {
		return dst
	}
	dst = ring.BeginAux(dst, len(m.Parts))
	for i := range m.Parts {
		part := ring.Part{Kind: kindOf(&m.Parts[i])}
		if part.Kind != ring.PartOther {
			part.ID = m.Parts[i].ID
		}
		if i < len(tokens) {
			part.Tokens = tokens[i]
		}
		dst = ring.AppendPart(dst, part)
	}
	return dst
}

// kindOf tells calls from results. A call that holds its result is neither: nothing else depends on
// it.
func kindOf(p *message.Part) uint8 {
	switch {
	case p.Kind == message.KindCall, p.Open:
		return ring.PartCall
	case p.Kind == message.KindResult:
		return ring.PartResult
	}
	return ring.PartOther
}
