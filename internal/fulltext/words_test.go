package fulltext

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// TestWordBoundaries has the cases in which users rely on the rules of UAX #29.
func TestWordBoundaries(t *testing.T) {
	for _, c := range []struct {
		text, query string
		found       bool
	}{
		{"می\u200cخواهم بروم", "میخواهم", true}, // zero-width non-joiner
		{"میخواهم بروم", "می\u200cخواهم", true},
		{"क्\u200dषमा करें", "क्षमा", true}, // zero-width joiner
		{"re\u2060fund\u200f", "refund", true},
		{"in\u200bstock", "stock", true},                     // a zero-width space separates
		{"\u1112\u1161\u11ab\u1100\u1173\u11af", "한글", true}, // decomposed, as in macOS file names
		{"\u1112\u1161\u11ab", "하", false},
		{"I love 🍕", "🍕", true},
		{"I love 🍕", "🍔", false},
		{"I love 🍕", "pasta 🍕", false}, // like a stop word
		{"great👍🏽job", "👍", true},
		{"great👍🏽job", "job", true},
		{"ok ❤\ufe0f", "❤", true},
		{"🇩🇪", "🇩🇪", true},
		{"🇪🇸 🇩🇰", "🇩🇪", false},
		{"1\ufe0f\u20e3 first", "1", true},
		{"A-19 is done", "A-19👍", true},
		{"订单A-19有货", "请问A-19呢", true},
		{"订单B-19有货", "请问A-19呢", false},
	} {
		q, err := Parse(c.query)
		require.NoError(t, err, c.query)
		found := false
		q.in("").match([]byte(c.text), func(_, _, _ int) { found = true })
		require.Equal(t, c.found, found, "%q in %q", c.query, c.text)
	}
	require.Nil(t, ParseProse("👍"))
}
