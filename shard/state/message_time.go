package state

import (
	"slices"

	"github.com/fastpaca/context-store/ring"
)

// The time of a context's newest message mostly equals its updated_at, and then takes no room. Only a
// command that moves updated_at without adding a message, such as a rename, sets Ext.MessageMs. So a
// context from before RulesDefaults begins with its updated_at, which is the best time that the index has.

// MessageMs returns when the context last got a new message, or else when it was created, in Unix ms. A message
// that replaces another, as when it is rated, is not new.
func (v *View) MessageMs() int64 {
	if v.Ext.MessageMs != 0 {
		return v.Ext.MessageMs
	}
	return v.UpdatedMs
}

// keepMessageTime sets ext.MessageMs for a command other than an append, which is about to publish h.
// m.view has the header from before it.
func (m *Machine) keepMessageTime(h *ring.Header, ext *Ext) {
	c := &m.cmd
	switch {
	case m.rules.Load() < RulesDefaults, c.kind == kindRecover: // a backup brings its own
	case c.kind == kindImportState && c.imported.UpdatedMs > 0:
		ext.MessageMs = 0
	case c.kind == kindEdit && slices.Contains(c.edit.replaces, 0):
		ext.MessageMs = 0
	case ext.MessageMs == 0 && h.UpdatedMs != m.view.UpdatedMs:
		ext.MessageMs = m.view.UpdatedMs
	}
}
