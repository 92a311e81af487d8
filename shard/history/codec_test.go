package history

import (
	"bytes"
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCodecsFollowTheCoresWithinMemory(t *testing.T) {
	for _, c := range []struct {
		cores              int
		memory             int64
		encoders, decoders int
	}{
		{0, 0, 1, 2},
		{1, 4 << 30, 1, 2},
		{16, 4 << 30, 8, 16},
		{16, 0, 8, 16},
		{64, 100 << 20, 1, 2},
		{64, 600 << 20, 4, 8},
	} {
		encoders, decoders := codecCounts(c.cores, c.memory)
		require.Equal(t, []int{c.encoders, c.decoders}, []int{encoders, decoders}, "%+v", c)
	}
}

func TestCodecsTakeASmallPartOfMemory(t *testing.T) {
	const limit = 1 << 30
	raw := bytes.Repeat([]byte("a large message "), 3*encoderWindow/16)
	room := make([]byte, 2*len(raw))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	encoders, decoders := codecCounts(64, limit)
	enc, dec, err := newCodecs(encoders, decoders)
	require.NoError(t, err)
	for range decoders { // they take turns
		got, err := decompress(room, compress(nil, raw, enc, nil), len(raw), dec, nil)
		require.NoError(t, err)
		require.True(t, bytes.Equal(raw, got))
	}
	runtime.ReadMemStats(&after)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(limit/32))
}
