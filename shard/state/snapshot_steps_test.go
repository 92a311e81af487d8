package state

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/pace"
)

// chunkSizes notes the raw size of each chunk. The writer of a node may rest after each.
type chunkSizes struct {
	bytes.Buffer
	largest int
}

func (c *chunkSizes) Write(chunk []byte) (int, error) {
	if c.Len() > 0 { // the header comes first
		c.largest = max(c.largest, int(binary.LittleEndian.Uint32(chunk)))
	}
	return c.Buffer.Write(chunk)
}

func TestSnapshotsWorkInSteps(t *testing.T) {
	const total = 5 << 20
	rng := rand.New(rand.NewPCG(1, 2))
	for _, longest := range []int{4000, 100_000, 4 << 20} {
		m, id := newestMachine(0), []byte("long")
		var res Result
		require.NoError(t, m.Apply(1, EncodePut(nil, &Put{ID: id}), &res))
		for size := 0; size < total; {
			fields := fmt.Appendf(nil, `"role":"user","content":"%s"`, strings.Repeat("x", rng.IntN(longest)))
			cmd := AppendMessage(BeginAppend(nil, AppendHeader{ID: id, Count: 1}), &Message{Fields: fields, Tokens: 1, Flags: FlagNoMetadata})
			require.NoError(t, m.Apply(m.index+1, cmd, &res))
			size += len(fields)
		}
		steps := 0
		capture := func() *Captured {
			m.BeginSnapshot(m.index, 1)
			c := m.CaptureSome(math.MaxInt)
			c.PaceWith(func() { steps++ })
			return c
		}

		var whole chunkSizes
		_, err := capture().WriteTo(&whole)
		require.NoError(t, err)
		require.Equal(t, pace.StepBytes, whole.largest)

		steps = 0
		_, err = ReadUse(&whole, nil, nil, func() { steps++ })
		require.NoError(t, err)
		require.GreaterOrEqual(t, steps, total/pace.StepBytes, "a read for the scrub or a compaction")

		steps = 0
		evicting := capture()
		evicting.MoveIdleTo(&coldRecords{})
		_, err = evicting.WriteTo(&chunkSizes{})
		require.NoError(t, err)
		require.GreaterOrEqual(t, steps, total/pace.StepBytes, "hashing for the cold tier")
	}
}
