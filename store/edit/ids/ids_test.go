package ids

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/quota"
)

func TestFind(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	var s Set
	x, ok := s.Acquire([]byte("a"), 0)
	require.True(t, ok)
	hashes := make([]uint64, 500)
	for i := range hashes {
		hashes[i] = rng.Uint64() | 1
	}
	where := map[uint64][]uint64{}
	for seq := uint64(1); seq <= 20_000; seq++ {
		if seq > 9000 && seq%uint64(1+rng.IntN(300)) == 0 { // before that, one long run
			x.Find(hashes[0], func(uint64) bool { return true })
		}
		hash := uint64(0)
		if rng.IntN(4) > 0 {
			hash = hashes[rng.IntN(len(hashes))]
			where[hash] = append(where[hash], seq)
		}
		x.Add(seq, hash)
		require.Equal(t, seq, x.Through())
	}
	for hash, want := range where {
		var got []uint64
		x.Find(hash, func(seq uint64) bool { got = append(got, seq); return true })
		slices.Reverse(want)
		require.Subset(t, got, want)
		require.Less(t, len(got), len(want)+40, "other ids with the same part of the hash")
		require.True(t, slices.IsSortedFunc(got, func(a, b uint64) int { return int(b) - int(a) }))
		x.Find(hash, func(seq uint64) bool { require.Equal(t, got[0], seq); return false })
	}
}

func TestOneOwner(t *testing.T) {
	var s Set
	x, ok := s.Acquire([]byte("a"), 0)
	require.True(t, ok)
	x.Add(1, 77)
	_, ok = s.Acquire([]byte("a"), time.Millisecond)
	require.False(t, ok)
	got := make(chan *Index)
	go func() {
		x, _ := s.Acquire([]byte("a"), time.Minute)
		got <- x
	}()
	s.Release(x)
	require.Same(t, x, <-got)
	require.EqualValues(t, 1, x.Through())
	s.Release(x)

	x, ok = s.Acquire([]byte("a"), 0)
	require.True(t, ok)
	x.Of(Life{})
	require.EqualValues(t, 1, x.Through())
	for i, next := range []Life{{CreatedMs: 1}, {CreatedMs: 1, Born: 7}} {
		x.Of(next)
		require.Zero(t, x.Through(), "another context of the same name")
		x.Add(uint64(i+1), 77)
	}
	s.Release(x)
}

func TestMemoryIsBounded(t *testing.T) {
	const limit = 30_000
	s := Set{Memory: quota.Plan{Total: limit * quota.FullSize / memoryMax}}
	add := func(name string) {
		x, ok := s.Acquire([]byte(name), 0)
		require.True(t, ok)
		for seq := x.Through() + 1; seq <= 1000; seq++ {
			x.Add(seq, seq<<50|1)
		}
		s.Release(x)
	}
	add("a")
	add("b")
	add("a")
	add("c")
	require.Len(t, s.byName, 2)
	require.NotContains(t, s.byName, "b", "the one that was not used for longest")
	require.LessOrEqual(t, s.bytes, limit)
}
