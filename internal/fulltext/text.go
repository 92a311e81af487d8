package fulltext

import (
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

// Extractor reads the searchable text of stored messages. The zero value is ready, and reuses its
// memory.
type Extractor struct {
	m    message.Message
	text []byte
}

// Text returns the role of a stored message ("system", "user", "assistant" or "tool") and its text:
// what was said, and the values in tool calls and results. Media and reasoning are left out. The
// text is valid until the next call.
func (x *Extractor) Text(stored []byte) (role string, text []byte) {
	x.text = x.text[:0]
	if role = x.readPlain(stored); role != "" {
		return role, x.text
	}
	return x.readAny(stored)
}

// readAny is Text for a message of any format.
func (x *Extractor) readAny(stored []byte) (role string, text []byte) {
	m := &x.m
	defer m.Forget()
	if x.text = x.text[:0]; m.Read(stored) != nil {
		return "", nil
	}
	for block := range m.Blocks(message.ForSearch) {
		if len(x.text) > 0 {
			x.text = append(x.text, '\n')
		}
		x.text = append(x.text, block.Text...)
	}
	return m.Speaker(), x.text
}

// add appends a JSON string as a line.
func (x *Extractor) add(quoted []byte) {
	if len(quoted) <= 2 {
		return
	}
	if len(x.text) > 0 {
		x.text = append(x.text, '\n')
	}
	x.text = jsonscan.Unescape(x.text, quoted)
}
