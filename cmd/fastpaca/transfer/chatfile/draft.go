package chatfile

import "cmp"

// draft is a conversation that is being put together in memory.
type draft struct {
	Conversation
	messages []Message
}

// add checks a message and appends it to d.
func (r *reader) add(d *draft, m object, timeMs int64) error {
	text := m.json()
	d.messages = append(d.messages, Message{At: d.At, JSON: text, TimeMs: timeMs})
	return r.h.Check(text)
}

func (d *draft) emit(h Handler) error {
	d.Len = len(d.messages)
	d.Messages = func(yield func(Message, error) bool) {
		for _, m := range d.messages {
			if !yield(m, nil) {
				return
			}
		}
	}
	var first, last int64
	for _, m := range d.messages {
		first, last = cmp.Or(first, m.TimeMs), max(last, m.TimeMs)
	}
	d.CreatedMs = cmp.Or(d.CreatedMs, first)
	d.UpdatedMs = max(d.UpdatedMs, last)
	return deliver(h, &d.Conversation)
}

// deliver hands c to h, with an id.
func deliver(h Handler, c *Conversation) (err error) {
	if c.Derived = c.ID == ""; c.Derived {
		if c.ID, err = derivedID(c.Messages, c.Metadata); err != nil {
			return err
		}
	}
	return h.Conversation(c)
}
