package stream

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/internal/testkit/suite/golden"
)

// TestPlace: a cursor is read as it was written, and anything else is refused.
func TestPlace(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, most := range []uint64{0, 1, 40, 400, 1 << 20, 1 << 45} {
		p := Place{Store: r.Uint32()}
		for i := range p.Entries {
			p.Entries[i] = 10*most + r.Uint64N(most+1)
		}
		text := p.Append(nil)
		t.Logf("entries up to %d: %d bytes", most, len(text))
		require.Less(t, len(text), PlaceMax)
		got, ok := ParsePlace(text)
		require.True(t, ok)
		require.Equal(t, p, got)
		for n := range text {
			_, ok := ParsePlace(text[:n])
			require.False(t, ok)
		}
		_, ok = ParsePlace(append(text, 'A', 'A'))
		require.False(t, ok)
	}
}

// TestPlaceFormat: clients keep cursors for long.
func TestPlaceFormat(t *testing.T) {
	suite.AllShards(t)
	p := Place{Store: StoreHash("cluster")}
	p.Entries[0], p.Entries[len(p.Entries)-1] = 5, 1
	golden.Equal(t, "place-1.txt", p.Append(nil))
}

func FuzzPlace(f *testing.F) {
	f.Add((&Place{}).Append(nil))
	f.Fuzz(func(t *testing.T, text []byte) {
		if p, ok := ParsePlace(text); ok {
			again, ok := ParsePlace(p.Append(nil))
			require.True(t, ok)
			require.Equal(t, p, again)
		}
	})
}
