package quota

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestBytes(t *testing.T) {
	r := Bytes{Max: 10}
	require.True(t, r.Take(4))
	require.True(t, r.Take(6))
	require.False(t, r.Take(1))
	r.Add(-6)
	require.False(t, r.Take(7))
	require.True(t, r.Take(6))
	r.Add(-10)
	require.Zero(t, r.Load())
	require.True(t, r.Take(11), "one at a time is always let in")
	require.False(t, r.Take(1))
	r.Add(-11)
	require.Zero(t, r.Load())
}
