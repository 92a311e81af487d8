package client

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIntegerOwnerEqualsItsDecimalString(t *testing.T) {
	f := func(stored string, user any, want bool) {
		t.Helper()
		info := Info{Metadata: []byte(`{"user": ` + stored + `}`)}
		require.Equal(t, want, info.hasOwner(map[string]any{"user": user}))
	}
	f(`"7"`, 7, true)
	f(`-7`, "-7", true)
	f(`7.0`, 7, true)
	f(`"u7"`, "u7", true)
	f(`"9007199254740993"`, int64(9007199254740993), true)
	f(`9007199254740992`, int64(9007199254740993), false)
	f(`"07"`, 7, false)
	f(`7.0`, "7", false)
	f(`"7.5"`, 7.5, false)
	f(`"true"`, true, false)
	f(`null`, "null", false)
}
