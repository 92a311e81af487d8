package selector

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestKnownExchangesFollowTheWindow(t *testing.T) {
	const window, turns = 20, 500
	var k knownExchanges
	misses := 0
	for newest := uint64(window); newest <= turns; newest++ {
		for seq := newest; seq > newest-window; seq-- {
			if k.before(seq) == nil {
				misses++
				k.put(seq, exchange{question: seq})
			}
			require.Equal(t, seq, k.before(seq).question)
		}
		k.endRead()
		require.LessOrEqual(t, len(k.list), 2*window+memoSlack)
	}
	require.Equal(t, turns, misses, "each is found once")

	k.endRead() // of a read that needs no dialogue
	require.Zero(t, k.bytes())
}
