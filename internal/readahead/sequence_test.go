package readahead

import (
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

type memory struct {
	limit int64
	used  atomic.Int64
}

func (m *memory) ReserveAhead(bytes int64) bool {
	if m.used.Load()+bytes > m.limit {
		return false
	}
	m.used.Add(bytes)
	return true
}

func (m *memory) ReleaseAhead(bytes int64) { m.used.Add(-bytes) }

func activePool(limit int64) (*Pool, *memory) {
	m := &memory{limit: limit}
	pool := NewPool(m)
	pool.Observe(4096, time.Millisecond)
	return pool, m
}

func slowRead(i int) Read[int] {
	return func() (int, error) {
		time.Sleep(time.Second)
		return i, nil
	}
}

func quickRead() (int, error) { return 0, nil }

func TestItemsComeInOrderWithinTheLimits(t *testing.T) {
	const items = 60
	for name, c := range map[string]struct {
		limit, bytes int64
		cachedReads  int
		serial       float64
	}{
		"small items":          {limit: 1 << 30, bytes: 1, serial: 2},
		"large items":          {limit: 1 << 30, bytes: sequenceBytes / 4, serial: items / 4},
		"huge items":           {limit: 1 << 30, bytes: sequenceBytes + 1, serial: items},
		"little memory":        {limit: 10, bytes: 1, serial: items / 10},
		"no memory":            {bytes: 1, serial: items},
		"some cached reads":    {limit: 1 << 30, bytes: 1, cachedReads: restAfter - 1, serial: 2},
		"all reads are cached": {limit: 1 << 30, bytes: 1, cachedReads: restAfter, serial: items},
	} {
		synctest.Test(t, func(t *testing.T) {
			pool, m := activePool(c.limit)
			for range c.cachedReads {
				pool.Observe(1<<20, 200*time.Microsecond)
			}
			s := Sequence[int]{Pool: pool, Count: items}
			plan := func(i int) (Read[int], int64) { return slowRead(i), c.bytes }
			began := time.Now()
			for i := range items {
				got, err := s.Next(plan, slowRead(i))
				require.NoError(t, err)
				require.Equal(t, i, got, name)
			}
			require.Equal(t, c.serial, time.Since(began).Seconds(), name)
			require.Zero(t, m.used.Load(), name)
		})
	}
}

func TestAbandonedReadsCountUntilTheyEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool, m := activePool(1 << 30)
		for range 10 {
			s := Sequence[int]{Pool: pool, Count: 100}
			_, err := s.Next(func(i int) (Read[int], int64) { return slowRead(i), 1 }, quickRead)
			require.NoError(t, err)
			s.Close()
		}
		require.EqualValues(t, inFlightMax, m.used.Load())
		time.Sleep(2 * time.Second)
		require.Zero(t, m.used.Load())
		require.Zero(t, pool.inFlight.Load())
	})
}

func TestFailuresComeWithTheirItems(t *testing.T) {
	pool, m := activePool(100)
	reads := []Read[int]{2: func() (int, error) { return 0, io.EOF }, 3: func() (int, error) { panic("bug") }}
	plan := func(i int) (Read[int], int64) { return reads[i], 1 }
	s := Sequence[int]{Pool: pool, Count: len(reads)}
	for _, want := range []error{nil, nil, io.EOF} {
		_, err := s.Next(plan, quickRead)
		require.Equal(t, want, err)
	}
	require.Panics(t, func() { _, _ = s.Next(plan, quickRead) })
	require.Zero(t, m.used.Load())
}
