package untrusted

import (
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/message"
)

// IsSystem reports whether a stored message or item is a system or developer message, in any
// spelling.
func IsSystem(text []byte) bool {
	var m message.Message
	if m.Read(text) != nil || m.Role == message.RoleSystem {
		return true
	}
	if m.RoleRaw.None() {
		return false
	}
	role := string(jsonscan.Text(nil, m.RoleRaw.Of(text)))
	return strings.EqualFold(role, "system") || strings.EqualFold(role, "developer")
}

// Seq returns the seq of a stored message.
func Seq(text []byte) uint64 {
	seq, _ := strconv.ParseUint(string(jsonscan.Lookup(text, "seq")), 10, 64)
	return seq
}

// Filter appends a JSON object to dst, with only those elements of its array name that keep
// accepts.
func Filter(dst, object []byte, name string, keep func(element []byte) bool) []byte {
	dst = append(dst, '{')
	for m := jsonscan.Object(object, 0); m.Next(); {
		key, value := m.Key(), m.Value()
		if dst = append(append(comma(dst), key...), ':'); !jsonscan.Equal(key, name) {
			dst = append(dst, value...)
			continue
		}
		dst = append(dst, '[')
		for all := jsonscan.Array(value, 0); all.Next(); {
			if element := all.Value(); keep(element) {
				dst = append(comma(dst), element...)
			}
		}
		dst = append(dst, ']')
	}
	return append(dst, '}')
}
