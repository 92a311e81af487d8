package state

import (
	"bytes"
	"strconv"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// IsErased says whether a stored message is the erased form of one.
func IsErased(seq uint64, stored []byte) bool {
	return bytes.Equal(stored, AppendErased(nil, seq, stored))
}

// AppendErased appends what stays of a stored message once it is purged:
//
//	{"seq":42,"role":"user","content":"","erased":true,
//	 "token_count":0,"metadata":{},"inserted_at":"2026-01-24T12:00:15.120Z"}
//
// A message with "parts" keeps an empty list of them, so that programs which walk over the parts
// of each message go on working. Everything else that the client chose may be personal, its id
// too, and goes. A role stays if it is one that model providers know; any other text there becomes
// "assistant".
//
// The form of an erased message is that message.
func AppendErased(dst []byte, seq uint64, stored []byte) []byte {
	role, content := `"assistant"`, `"content":""`
	m := jsonscan.Object(stored, 0)
	for m.Next() {
		switch key := m.Key(); {
		case jsonscan.Equal(key, "role"):
			for _, known := range [...]string{"user", "system", "tool", "developer", "model", "function"} {
				if v := m.Value(); len(v) > 0 && v[0] == '"' && jsonscan.Equal(v, known) {
					role = `"` + known + `"`
				}
			}
		case jsonscan.Equal(key, "parts") && m.Kind() == '[':
			content = `"parts":[]`
		}
	}
	dst = append(strconv.AppendUint(append(dst, storedSeq...), seq, 10), `,"role":`...)
	dst = append(append(append(dst, role...), ','), content...)
	dst = append(dst, `,"erased":true`+storedTokens+`0`+storedMetadata+storedInserted...)
	if _, ms, ok := StoredFacts(stored); ok {
		dst = appendTime(dst, ms)
	} else { // no message of ours: a part of the answer must not fail for ever
		dst = appendTime(dst, 0)
	}
	return append(dst, storedEnd...)
}
