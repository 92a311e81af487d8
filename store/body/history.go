package body

import (
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
)

// HasHistory reports whether the parsed messages continue a chat instead of beginning one: they have a
// compaction, or a reply between two questions. A greeting has no question before it, and the steps of a
// first reply have none after them.
func (p *Parser) HasHistory() bool {
	asked, replied := false, false
	for i := range p.messages {
		flags := p.messages[i].flags
		asks := flags&ring.FlagBegins != 0
		switch {
		case flags&ring.FlagCompaction != 0, asks && replied:
			return true
		case asks:
			asked = true
		case asked && p.isReply(i):
			replied = true
		}
	}
	return false
}

// isReply reports whether a model has written the i-th message.
func (p *Parser) isReply(i int) bool {
	m := &p.messages[i]
	role := m.role.of(p.body)
	if len(role) == 0 {
		return m.flags&ring.FlagItem != 0
	}
	// A page shows an empty reply while it waits, and may keep it after a failed call.
	return m.flags&ring.FlagBlank == 0 && (jsonscan.Equal(role, "assistant") || jsonscan.Equal(role, "model"))
}
