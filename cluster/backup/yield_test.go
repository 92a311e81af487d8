package backup

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// simulateBackup returns how long the workers need for so many reads of a millisecond each, while
// clients write at a fixed interval.
func simulateBackup(reads int, writeEvery time.Duration) time.Duration {
	var y yielder
	var free [workers]time.Duration // when each worker starts its next read
	for range reads {
		next := slices.Index(free[:], slices.Min(free[:]))
		end := free[next] + time.Millisecond
		free[next] = end + y.pause(time.Unix(0, 0).Add(end), time.Millisecond, uint64(end/writeEvery))
	}
	return slices.Max(free[:])
}

func TestBackupYieldsToWrites(t *testing.T) {
	const reads = 10_000
	idle := simulateBackup(reads, time.Hour)
	require.Equal(t, reads*time.Millisecond/workers, idle)
	require.InEpsilon(t, idle, simulateBackup(reads, time.Second), 0.1, "a write per second")
	require.InEpsilon(t, yieldFactor*reads*time.Millisecond, simulateBackup(reads, 5*time.Millisecond), 0.1, "200 writes per second")
}

func TestPausesAreBounded(t *testing.T) {
	var y yielder
	now := time.Unix(0, 0)
	require.Zero(t, y.pause(now, time.Minute, 1))
	require.Equal(t, yieldMax, y.pause(now, time.Minute, 2))
	for applied := range uint64(100) {
		require.LessOrEqual(t, y.pause(now, time.Minute, applied), yieldQueueMax)
	}
	require.Zero(t, y.pause(now.Add(yieldQueueMax), time.Minute, 99), "the writes have ended")
}
