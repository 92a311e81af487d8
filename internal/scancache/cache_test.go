package scancache

import (
	"math/rand/v2"
	"strconv"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	valueBytes = 100 << 10
	holds      = 100 // values
	limit      = holds * (valueBytes + entryBytes)
)

func always() bool { return true }

// run scans the ids that next returns, and returns the shares of the scans that hit and that built.
func run(t *testing.T, c *Cache, next func(scan int) int) (hits, builds float64) {
	const scans = 100 * holds
	for i := range scans {
		id := strconv.Itoa(next(i))
		value, maxBytes := c.Get(id)
		if value != nil {
			c.Hit(id)
			hits++
			continue
		}
		c.Miss(id, valueBytes)
		if maxBytes >= valueBytes {
			c.Swap(id, nil, new(int), valueBytes, always)
			builds++
		}
		require.LessOrEqual(t, c.counter.Load(), int64(limit))
		require.LessOrEqual(t, len(c.misses.newer)+len(c.misses.older), 2*(holds+1))
	}
	return hits / scans, builds / scans
}

func TestBuildsOnlyWhatPays(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for name, test := range map[string]struct {
		next               func(scan int) int
		minHits, maxBuilds float64
	}{
		"one turn each":                   {func(i int) int { return i }, 0, 0},
		"two turns each":                  {func(i int) int { return i / 2 }, 0, 0.08},
		"ten turns each":                  {func(i int) int { return i / 10 }, 0.8, 0.1},
		"users that fit":                  {func(i int) int { return i % holds }, 0.98, 0.01},
		"three times too many, in order":  {func(i int) int { return i % (3 * holds) }, 0, 0},
		"three times too many, at random": {func(int) int { return rng.IntN(3 * holds) }, 0.3, 0.3},
	} {
		t.Run(name, func(t *testing.T) {
			c := New(limit, new(atomic.Int64))
			hits, builds := run(t, c, test.next)
			require.GreaterOrEqual(t, hits, test.minHits)
			require.LessOrEqual(t, builds, test.maxBuilds)

			hits, _ = run(t, c, func(i int) int { return -1 - i%(holds/2) })
			require.Greater(t, hits, 0.95, "users that fit get the cache afterwards")
		})
	}
}

func TestForgottenValuesStayOut(t *testing.T) {
	c := New(limit, new(atomic.Int64))
	first := new(int)
	c.Swap("a", nil, first, valueBytes, always)
	c.Swap("a", nil, new(int), valueBytes, always)
	value, _ := c.Get("a")
	require.Same(t, first, value)

	c.Forget("a")
	c.Swap("a", first, new(int), valueBytes, always)
	c.Swap("a", nil, new(int), valueBytes, func() bool { return false })
	require.Zero(t, c.counter.Load())

	c.Swap("a", nil, first, valueBytes, always)
	c.Swap("huge", nil, new(int), limit, always)
	require.EqualValues(t, valueBytes+entryBytes, c.counter.Load())
	c.Clear()
	require.Zero(t, c.counter.Load())
}
