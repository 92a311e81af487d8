package jsonscan

import (
	"bytes"
	"encoding/binary"
)

// MayHaveSurrogate reports whether b has \ud or \uD, with which the escape of a surrogate begins.
// Source code has a backslash every few bytes, at each of which bytes.Contains would stop.
func MayHaveSurrogate(b []byte) bool {
	const lowerCase = 0x20 * ones
	for ; len(b) >= 8+2; b = b[8:] {
		// A byte is zero where all three characters match.
		differs := binary.LittleEndian.Uint64(b) ^ '\\'*ones
		differs |= binary.LittleEndian.Uint64(b[1:]) ^ 'u'*ones
		differs |= (binary.LittleEndian.Uint64(b[2:]) | lowerCase) ^ 'd'*ones
		if (differs-ones)&^differs&highs != 0 {
			return true
		}
	}
	return bytes.Contains(b, []byte(`\ud`)) || bytes.Contains(b, []byte(`\uD`))
}
