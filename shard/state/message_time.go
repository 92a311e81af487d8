package state

import (
	"cmp"
	"encoding/binary"

	"github.com/fastpaca/context-store/ring"
)

// The time of a context's newest message mostly equals its updated_at, and then takes no room. Only a
// command that moves updated_at past it, such as a rename or an import, sets Ext.MessageMs. So a
// context from before RulesDefaults begins with its updated_at, which is the best time that the index has.

// MessageMs returns when the context last got a new message, or else when it was created, in Unix ms. A message
// that replaces another, as when it is rated, is not new. One that brings its time, as from an export or the
// archive, counts with that time.
func (v *View) MessageMs() int64 { return cmp.Or(v.Ext.MessageMs, v.UpdatedMs) }

// messageMs is View.MessageMs as it was published last. Writer only.
func (c *Context) messageMs() int64 { return cmp.Or(c.log.Ext().MessageMs, c.log.UpdatedMs()) }

// storedMessageMs returns the Ext.MessageMs that makes View.MessageMs ms, or h.UpdatedMs if that is earlier.
func (m *Machine) storedMessageMs(ms int64, h *ring.Header) int64 {
	if m.rules.Load() < RulesDefaults || ms >= h.UpdatedMs {
		return 0
	}
	return max(ms, 1) // an import may bring the time 0
}

// WithMessageTime adds a clause to a whole import command: the View.MessageMs of the original.
func WithMessageTime(cmd []byte, ms int64) []byte {
	return endClause(binary.LittleEndian.AppendUint64(cmd, uint64(ms)), len(cmd), clauseMessageTime)
}
