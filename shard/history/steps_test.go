package history

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/pace"
	"github.com/fastpaca/context-store/wal/walfs"
)

// Text that compresses well is much work with hardly any write.
func TestCodecWorksInSteps(t *testing.T) {
	s := openIdle(t, walfs.NewMem()).store
	rng := rand.New(rand.NewPCG(1, 2))
	for _, size := range []int{1, pace.StepBytes, pace.StepBytes + 1, 3 * pace.StepBytes, rng.IntN(1 << 20), rng.IntN(4 << 20)} {
		raw := bytes.Repeat([]byte("a line "), size/7+1)[:size]
		steps, least := 0, (size+pace.StepBytes-1)/pace.StepBytes
		count := func() { steps++ }
		frames := compress(nil, raw, s.enc, count)
		require.GreaterOrEqual(t, steps, least)
		asReleased, err := s.dec.DecodeAll(frames, nil)
		require.NoError(t, err)
		require.True(t, bytes.Equal(raw, asReleased))

		for _, stored := range [][]byte{frames, s.enc.EncodeAll(raw, nil)} {
			steps = 0
			got, err := decompress(nil, stored, size, s.dec, count)
			require.NoError(t, err)
			require.True(t, bytes.Equal(raw, got))
			require.GreaterOrEqual(t, steps, least)
			for _, wrong := range []int{size - 1, size + 1} {
				got, err := decompress(nil, stored, wrong, s.dec, count)
				require.True(t, err != nil || len(got) != wrong)
			}
		}
	}
}
