package legacy

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIDListAgainstSlice(t *testing.T) {
	var l idList
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 45))
		l.reset()
		var want []uint64
		for range 400 { // long enough to pass shortList
			id := rng.Uint64N(1 + seed)
			at := slices.Index(want, id)
			require.Equal(t, at >= 0, l.has(id))
			switch rng.IntN(4) {
			case 0:
				require.Equal(t, at >= 0, l.remove(id))
				if at >= 0 {
					want = slices.Delete(want, at, at+1)
				}
			case 1:
				require.Equal(t, len(want) > 0, l.removeOldest())
				want = want[min(1, len(want)):]
			default:
				l.add(id)
				want = append(want, id)
			}
			require.Equal(t, len(want), l.len())
			require.True(t, slices.Equal(want, slices.Collect(l.all)), "seed %d", seed)
		}
	}
}
