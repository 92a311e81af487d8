package state

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestSortWords(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, n := range []int{0, radixLeast - 1, radixLeast, 10 * radixLeast} {
		short, long := make([]uint32, n), make([]uint64, n)
		for i := range n {
			// The shifts make duplicates.
			short[i], long[i] = rng.Uint32()>>rng.IntN(32), rng.Uint64()>>rng.IntN(64)
		}
		wantShort, wantLong := slices.Sorted(slices.Values(short)), slices.Sorted(slices.Values(long))
		sortWords(short)
		sortWords(long)
		require.True(t, slices.Equal(wantShort, short), n)
		require.True(t, slices.Equal(wantLong, long), n)
	}
}
