//go:build !race

package ops

import (
	"io"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// gate is a sink that takes nothing until it is closed.
type gate chan struct{}

func (g gate) Write(p []byte) (int, error) { <-g; return len(p), nil }

func TestLogAllocatesNothing(t *testing.T) {
	off := NewLogger(io.Discard, LevelInfo)
	defer off.Close()
	require.Zero(t, testing.AllocsPerRun(1000, func() { appended(off) }), "disabled level")

	// All the lines that can be under way at once are made beforehand: the measurement may get through before
	// the logger's goroutine has its first turn.
	sink := gate(make(chan struct{}))
	on := NewLogger(sink, LevelDebug)
	defer on.Close()
	for on.Dropped() == 0 {
		appended(on)
	}
	close(sink)
	require.Eventually(t, func() bool { return isDrained(on) }, 40*time.Second, 2*time.Millisecond)
	require.Zero(t, testing.AllocsPerRun(1000, func() { appended(on) }), "enabled level")
}
