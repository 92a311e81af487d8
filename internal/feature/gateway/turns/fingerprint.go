package turns

import (
	"bytes"
	"hash/maphash"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

var seed = maphash.MakeSeed()

// incidental are the fields of a part that clients add, drop or rename when they resend it.
var incidental = []string{
	"type", "id", "role", "status", "detail", "cache_control", "call_id", "tool_use_id", "metadata",
}

// fingerprinter hashes what a message says, and ignores how: JSON formatting, the order of fields,
// a text as string or as parts, reasoning, and the fields that SDKs and the server add.
//
// Messages that are message.Same have one fingerprint, but that function is too strict here. An
// upsert must store every change, whereas a turn has to recognize its history after an SDK has
// rebuilt each message from its own types.
type fingerprinter struct {
	m          message.Message
	text, part []byte
}

// of returns the fingerprint of a message, and whether the model wrote it. The fingerprint is 0 for
// system messages and for mere reasoning, which clients often do not resend.
func (f *fingerprinter) of(json []byte) (hash uint64, reply bool) {
	m := &f.m
	if m.Read(json) != nil || m.Role == message.RoleSystem {
		return 0, false
	}
	f.text = f.text[:0]
	thoughts := 0
	for i := range m.Parts {
		switch p := &m.Parts[i]; {
		case p.Kind == message.KindReasoning:
			thoughts++
		case p.Kind == message.KindMarker || p.Raw.None():
		case p.Kind == message.KindText && !p.Text.None():
			f.text = jsonscan.Unescape(f.text, p.Text.Of(json))
		case p.Kind == message.KindCall && p.ID != 0:
			hash += p.ID // clients parse the arguments, and write them differently
		default:
			hash += 3*p.ID + f.strings(p.Raw.Of(json), true)
		}
	}
	if thoughts > 0 && thoughts == len(m.Parts) {
		return 0, false
	}
	reply = m.Role == message.RoleAssistant || m.Role == message.RoleNone && m.Item && !m.Has(message.KindResult)
	text := bytes.TrimSpace(f.text)
	// Local models write their reasoning into the text, and clients strip it.
	if _, rest, closed := bytes.Cut(text, []byte("</think>")); reply && closed {
		text = bytes.TrimSpace(rest)
	}
	if hash = (hash+maphash.Bytes(seed, text))<<2 | 2; reply {
		hash |= 1
	}
	return hash, reply
}

// strings returns the sum of the hashes of the strings in a JSON value. isPart says that the value
// is a whole part. An item of Responses is also the whole message, and has the server's fields.
func (f *fingerprinter) strings(value []byte, isPart bool) (sum uint64) {
	switch value[0] {
	case '"':
		f.part = jsonscan.Unescape(f.part[:0], value)
		return maphash.Bytes(seed, f.part)
	case '[':
		for list := jsonscan.Array(value, 0); list.Next(); {
			sum += f.strings(list.Value(), false)
		}
	case '{':
		for o := jsonscan.Object(value, 0); o.Next(); {
			key, field := o.Key(), o.Value()
			if isPart && message.IsServerField(key, field) {
				continue
			}
			if !slices.ContainsFunc(incidental, func(name string) bool { return jsonscan.Equal(key, name) }) {
				sum += f.strings(field, false)
			}
		}
	}
	return sum
}
