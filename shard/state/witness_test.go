package state

import (
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWitnessesOnTheWire(t *testing.T) {
	first, second := Witness{Shard: 3, Node: 2, Term: 1}, Witness{Shard: 15, Node: 1, Term: 300}
	list := Witnesses(nil).Append(first).Append(second)
	require.Equal(t, Witnesses{3, 2, 1, 15, 1, 0xac, 2}, list)
	require.Equal(t, []Witness{first, second}, slices.Collect(list.All()))
	require.Equal(t, []Witness{first}, slices.Collect(list[:len(list)-1].All()), "half a term is none")
}

func FuzzWitnesses(f *testing.F) {
	f.Add([]byte(Witnesses(nil).Append(Witness{Shard: 1, Node: math.MaxUint64, Term: 7})))
	f.Add([]byte(Witnesses(nil).Append(Witness{Shard: Shards, Node: 1, Term: 1})))
	f.Fuzz(func(t *testing.T, data []byte) {
		var again Witnesses
		parsed := slices.Collect(Witnesses(data).All())
		for _, w := range parsed {
			require.Less(t, w.Shard, uint32(Shards))
			again = again.Append(w)
		}
		require.Equal(t, parsed, slices.Collect(again.All()))
	})
}
