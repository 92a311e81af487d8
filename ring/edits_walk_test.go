package ring

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// randomEdits returns the edits of a log with so many messages.
func randomEdits(rng *rand.Rand, last uint64) *Edits {
	var away []Range
	var moved []Move
	var free []uint64 // places without a message
	share := rng.IntN(5)
	for seq := uint64(1); seq <= last; seq++ {
		if rng.IntN(4) >= share {
			continue
		}
		away = Union(away, []Range{{seq, seq}})
		if len(free) > 0 && rng.IntN(3) == 0 {
			i := rng.IntN(len(free))
			moved = append(moved, Move{Place: free[i], Seq: seq})
			free = slices.Delete(free, i, i+1)
		} else {
			free = append(free, seq)
		}
	}
	slices.SortFunc(moved, func(a, b Move) int { return int(a.Place) - int(b.Place) })
	return NewEdits(away, moved)
}

func TestBackAndTrimAgreeWithSingleSteps(t *testing.T) {
	const last = 16
	rng := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		e := randomEdits(rng, last)
		for to := uint64(1); to <= last; to++ {
			require.Equal(t, e.Down(to)+1, e.Back(to, 0))
			place := e.Down(to)
			for n := uint64(1); n <= last; n++ {
				require.Equal(t, max(place, 1), e.Back(to, n), "%+v: %d up to %d", e, n, to)
				place = e.Down(max(place, 1) - 1)
			}
			var live []uint64
			for from := to; from > 0; from-- {
				if _, ok := e.Place(from); ok {
					live = append(live, from)
				}
				got, ok := e.Trim(Range{from, to})
				require.Equal(t, len(live) > 0, ok, "%+v: %d to %d", e, from, to)
				if ok {
					require.Equal(t, Range{live[len(live)-1], live[0]}, got, "%+v: %d to %d", e, from, to)
				}
			}
		}
	}
}
