package shard

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/state"
)

// Two windows need four large messages each, and memory has room for those of one.
func TestConcurrentWindowsWaitForRoom(t *testing.T) {
	c := newPastedChat(t, state.NewestRules)
	v, m := c.view(), c.g.machine
	synctest.Test(t, func(t *testing.T) {
		q := &loadQueue{ceiling: m.Bytes() + 6*pasteBytes, timeout: 3 * loadStuckTicks, resident: m.Bytes}
		m.LimitLoads(q)
		loaded := make(chan error, 2)
		for _, first := range []uint64{1, 5} {
			go func() {
				var pins state.Pins
				pins.Add(v, first, first+3)
				loaded <- pins.Load()
			}()
		}
		synctest.Wait()
		require.Len(t, loaded, 1, "the other window waits")
		require.LessOrEqual(t, m.Bytes(), q.ceiling)

		q.ceiling += 4 * pasteBytes
		q.tick()
		require.NoError(t, <-loaded)
		require.NoError(t, <-loaded)
		require.Zero(t, q.wanted.Load())
	})
}
