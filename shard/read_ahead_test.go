package shard

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestReadingAheadStaysWithinTheMemoryLimit(t *testing.T) {
	const mb = 1 << 20
	resident := int64(50 * mb)
	q := &loadQueue{ceiling: 100 * mb, timeout: 3 * loadStuckTicks, resident: func() int64 { return resident }}
	require.True(t, q.ReserveAhead(6*mb))
	require.False(t, q.ReserveAhead(6*mb), "over its share")
	resident = 86 * mb
	require.False(t, q.ReserveAhead(2*mb), "their loads would wait")
	resident = 93 * mb
	require.False(t, q.ReserveAhead(2*mb), "over the ceiling")

	// The holder of the 6 MB needs another context first.
	admitted := q.reserve(2 * mb)
	require.Empty(t, admitted)
	require.False(t, q.ReserveAhead(1), "a load waits")
	for range loadStuckTicks {
		q.tick()
	}
	require.Len(t, admitted, 1)
	require.NoError(t, <-admitted)

	admitted = q.reserve(2 * mb)
	require.Empty(t, admitted)
	q.ReleaseAhead(6 * mb)
	require.Len(t, admitted, 1)
}
