package body

import (
	"strings"
	"time"
)

// CutoffFormats completes the error for a text that ParseCutoff rejects.
const CutoffFormats = "a date after 1970-01-01 such as 2025-01-24, or a time with its zone such as 2025-01-24T12:00:00Z"

// ParseCutoff parses the value of updated_before. A date stands for 00:00 UTC. It rounds down as the
// times of contexts are, so that no later write is before the cutoff.
func ParseCutoff(text string) (ms int64, ok bool) {
	if len(text) == len(time.DateOnly) {
		text += "T00:00:00Z"
	}
	ms, ok = ParseTime(strings.ToUpper(text)) // RFC 3339 allows t and z
	return ms, ok && ms > 0
}
