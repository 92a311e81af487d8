package state

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTTLTableAgreesWithAMap(t *testing.T) {
	const places = 5 * chunkContexts
	rng := rand.New(rand.NewPCG(1, 1))
	var table ttls
	model := map[uint32]int64{}
	for now := int64(1); now < 1000; now++ {
		added, removed := rng.Uint32N(places), rng.Uint32N(places)
		model[added] = now + rng.Int64N(200)
		table.set(added, model[added])
		delete(model, removed)
		table.remove(removed)

		next := table.review(now, func(ordinal uint32, due int64) int64 {
			require.Equal(t, model[ordinal], due)
			require.Equal(t, now, due)
			model[ordinal] = now + 1 + rng.Int64N(200)
			return model[ordinal]
		})
		require.Greater(t, next, now)
		for _, due := range model {
			require.True(t, next <= due)
		}
	}
	for ordinal := range model {
		table.remove(ordinal)
	}
	require.Zero(t, table.used)
	require.EqualValues(t, Never, table.review(Never, nil))
}
