package jsonscan

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// FuzzSkipValue: skipping finds the end of any valid value, and survives all other text.
func FuzzSkipValue(f *testing.F) {
	for _, s := range []string{
		`"a\\"`, `"a\"b\\\"",1`, `{"a":["]",{"}":"\\"}],"b":-1.5e3} x`, `[]`, `12,`, `null}`, `"`, `"\`, `[{"a":`, `]`, ``,
	} {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		got, code := skipValue(b, 0)
		require.LessOrEqual(t, got, len(b))
		if want, err := Value(b, 0); err == nil {
			require.Zero(t, code)
			require.Equal(t, want, got)
		}
	})
}
