package message

import (
	"bytes"
	"encoding/json"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Same reports whether two JSON objects are the same message: they have the same fields with the
// same values, apart from the server's. White space, escapes and the order of fields do not count,
// since a message passes through clients and files that write JSON in their own way.
//
// This is the only definition for a message that was sent and one that is stored. The search for
// copies in a summary (store/edit) and the gateway's fingerprint accept more, and say why. The
// import of an export accepts less: it restores the server's fields too, so it compares bytes.
func Same(a, b []byte) bool {
	if sameBytes(a, b) { // the usual case, and much cheaper
		return true
	}
	first := Canonical(spellLoneSurrogates(a))
	return first != "" && first == Canonical(spellLoneSurrogates(b))
}

// IsServerField reports whether the server may have added a field to a message. key is a JSON
// string.
func IsServerField(key, value []byte) bool {
	return isMember(key, ServerFields...) || isMember(key, "metadata") && jsonscan.IsEmpty(value)
}

// Canonical returns a text that is equal for messages that are the Same, apart from the fields in
// ignore. Numbers keep their spelling, and half a surrogate pair becomes U+FFFD. It returns ""
// unless message is a JSON object.
func Canonical(message []byte, ignore ...string) string {
	start, _, err := jsonscan.Document(message)
	if err != nil || message[start] != '{' {
		return ""
	}
	own := without(message[start:], func(key, value []byte) bool {
		return IsServerField(key, value) || isMember(key, ignore...)
	})
	var fields any
	decoder := json.NewDecoder(bytes.NewReader(own))
	decoder.UseNumber()
	_ = decoder.Decode(&fields)     // it is valid
	text, _ := json.Marshal(fields) // sorts the fields
	return string(text)
}

// sameBytes reports whether two objects have the same fields in the same order and spelling, apart
// from the server's.
func sameBytes(a, b []byte) bool {
	x, y := jsonscan.ValidObject(a, 0), jsonscan.ValidObject(b, 0)
	for nextOwnField(&x) {
		if !nextOwnField(&y) || !bytes.Equal(x.Key(), y.Key()) || !bytes.Equal(x.Value(), y.Value()) {
			return false
		}
	}
	if nextOwnField(&y) {
		return false
	}
	_, errX := x.End()
	_, errY := y.End()
	return errX == nil && errY == nil
}

// nextOwnField moves to the next field that is not the server's.
func nextOwnField(o *jsonscan.Members) bool {
	for o.Next() {
		if !IsServerField(o.Key(), o.Value()) {
			return true
		}
	}
	return false
}

// spellLoneSurrogates returns JSON in which each half of a surrogate pair that stands alone is
// U+FFFD and its four digits. Decoding would make all of them U+FFFD, and so "\ud83d" equal to
// "\ud83e".
func spellLoneSurrogates(text []byte) []byte {
	const escape = len(`\ud83d`)
	var out []byte
	done := 0
	for i := 0; i < len(text); {
		switch {
		case text[i] != '\\':
			i++
		case surrogate(text[i:]) == 0:
			i += len(`\n`)
		case surrogate(text[i:]) == highSurrogate && surrogate(text[i+escape:]) == lowSurrogate:
			i += 2 * escape
		default:
			out = append(out, text[done:i]...)
			out = append(out, `\ufffd`...)
			out = append(out, bytes.ToLower(text[i+len(`\u`):i+escape])...)
			i += escape
			done = i
		}
	}
	if out == nil {
		return text
	}
	return append(out, text[done:]...)
}
