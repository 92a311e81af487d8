package backoff

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestDelay(t *testing.T) {
	const ms = time.Millisecond
	for earlier, want := range map[int]time.Duration{0: 25 * ms, 1: 50 * ms, 5: 800 * ms, 6: time.Second, 39: time.Second, 1 << 30: time.Second} {
		require.Equal(t, want, Delay(25*ms, time.Second, earlier), earlier)
	}
	require.Equal(t, ms, Delay(time.Second, ms, 0))
}

func TestJitter(t *testing.T) {
	require.Equal(t, 2*time.Second, Jitter(4*time.Second, 0))
	require.Equal(t, 3500*time.Millisecond, Jitter(4*time.Second, 0.75))
}
