package state

import (
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/legacy"
	"github.com/fastpaca/context-store/shard/state/legacy/message"
)

// SetFacts gives msg what a shard from RulesUnits on needs to know of its parts, so that applying
// the append does not read the message again. read is the message, tokens are those of its parts.
// The aux is appended to buf, which must stay as it is until msg is encoded.
func (msg *Message) SetFacts(buf []byte, read *message.Message, tokens []uint32) []byte {
	at := len(buf)
	buf = legacy.AppendFacts(buf, read, tokens)
	msg.Aux = buf[at:len(buf):len(buf)]
	msg.Flags = msg.Flags&^(ring.FlagToolCall|ring.FlagToolResult) | legacy.FactsOf(read)
	return buf
}

// factReader derives the facts of messages that come without them.
type factReader struct {
	msg    message.Message
	json   []byte
	aux    []byte
	tokens []uint32
}

// complete sees to it that msg has its facts and the aux that goes with them. What it adds is valid
// until the next call.
func (f *factReader) complete(msg *Message) {
	if msg.Flags&ring.FlagRead != 0 {
		return
	}
	f.json = append(append(append(f.json[:0], '{'), msg.Fields...), '}')
	if f.msg.Read(f.json) != nil {
		return // stored as it is; selections read it again
	}
	f.tokens = f.tokens[:0]
	r := ring.ReadAux(msg.Aux)
	for part, ok := r.Next(); ok; part, ok = r.Next() {
		f.tokens = append(f.tokens, part.Tokens)
	}
	if len(f.tokens) == 0 {
		f.tokens = append(f.tokens, msg.Tokens)
	}
	f.aux = msg.SetFacts(f.aux[:0], &f.msg, f.tokens)
}

// erasedForm is the ring.ErasedForm of a stored message.
func erasedForm(seq uint64, stored []byte) (erased []byte, facts uint16) {
	erased = AppendErased(nil, seq, stored)
	read := message.Message{Legacy: true} // equal on all builds; an erased message is never served
	if read.Read(erased) == nil {
		facts = legacy.FactsOf(&read)
	}
	return erased, facts
}

// read derives the facts of a stored message.
func (f *factReader) read(m *ring.HeadMsg) {
	if f.msg.Read(m.JSON) != nil {
		return // selections read it again
	}
	if m.Flags = legacy.FactsOf(&f.msg); !f.msg.Legacy {
		m.Flags |= ring.FlagCurrent
	}
	if m.Aux = legacy.AppendFacts(nil, &f.msg, nil); len(m.Aux) > 0 {
		_, tools, _ := ring.ScanAux(m.Aux)
		m.Flags |= tools
	}
}
