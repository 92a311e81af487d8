package fork

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The tests of httpd stall a whole fork at each of its steps.
func TestGuardHoldsOnlyForTheIncompleteCopy(t *testing.T) {
	const copying = `{"user":"u1","fork_copying":"abc"}`
	parameter := guard(1000, "abc")
	require.True(t, GuardHolds(parameter, 1000, []byte(copying)))
	require.False(t, GuardHolds(parameter, 1001, []byte(copying)), "the same fork, made again after a purge")
	for name, metadata := range map[string]string{
		"completed":        `{"user":"u1"}`,
		"another fork":     `{"fork_copying":"abd"}`,
		"without metadata": ``,
	} {
		require.False(t, GuardHolds(parameter, 1000, []byte(metadata)), name)
	}
	require.False(t, GuardHolds(guard(1000, ""), 1000, []byte(`{}`)), "an empty mark matches no complete context")
}
