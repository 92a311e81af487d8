package turn

import (
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/window"
)

// caching returns what the turn knows of the provider's prompt cache.
func (t *planner) caching() window.Caching {
	c := window.Caching{Kind: t.op.NamedCache(), Own: t.OwnMarks, PromptSum: t.PromptSum}
	if c.Own == window.UnseenMarks { // Fallback for 0.13, whose gateway does not tell them
		c.Own = window.ShortMarks
	}
	return c
}

// noteEntry tells the gateway which entry the call should write. op.View is that of the context, without the input.
func (t *planner) noteEntry() {
	c := t.caching()
	t.out.Marked = t.Cache && c.Own == window.NoMarks
	if t.out.Marked && t.out.Reads.IsRequest() {
		t.out.Entry = c.ChooseEntry(&t.op.View, t.out.ArrivedMs)
	}
}

// writtenEntry returns the entry that the call writes, which decides its price.
func (t *planner) writtenEntry() message.Entry {
	if t.OwnMarks == window.HourMarks {
		return message.HourEntry
	}
	return t.out.Entry
}

// requestsEntry returns window.Request.Entry.
func (t *planner) requestsEntry() *message.Entry {
	if !t.out.Marked || !t.out.Reads.IsRequest() {
		return nil
	}
	return &t.out.Entry // the messages of a request have no times
}
