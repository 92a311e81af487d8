package wire

import (
	"encoding/binary"
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

var sample = []byte("\x01" + "\x02\x01" + "\x03\x00\x00\x01" + "\x04\x00\x00\x00\x00\x00\x00\x01" + "\xac\x02" +
	"\x01a" + "\x02\x00\x00\x00bc" + "\x03def")

func readSample(r *Reader) []any {
	return []any{r.U8(), r.U16(), r.U32(), r.U64(), r.Uvarint(), string(r.Bytes8()), string(r.Bytes32()), string(r.VarBytes())}
}

func TestValues(t *testing.T) {
	r := Reader{Rest: sample}
	require.Equal(t, []any{uint8(1), uint16(1<<8 + 2), uint32(1<<24 + 3), uint64(1<<56 + 4), uint64(300), "a", "bc", "def"}, readSample(&r))
	require.False(t, r.Bad)
	require.Empty(t, r.Rest)
}

func TestEveryTruncationFails(t *testing.T) {
	for size := range len(sample) {
		r := Reader{Rest: sample[:size]}
		readSample(&r)
		require.Equal(t, Reader{Bad: true}, r, "%d bytes", size)
	}
}

func TestOnlyZerosAfterARejection(t *testing.T) {
	require.Zero(t, (&Reader{Rest: sample, Bad: true}).U8())
	require.Zero(t, (&Reader{Rest: sample, Bad: true}).Uvarint())
}

func TestHugeLengthFails(t *testing.T) {
	r := Reader{Rest: append(binary.AppendUvarint(nil, math.MaxUint64), "abc"...)}
	require.Nil(t, r.VarBytes())
	require.True(t, r.Bad)
}

func TestAppendKeepsTheRest(t *testing.T) {
	r := Reader{Rest: []byte("ab")}
	require.Equal(t, "ax", string(append(r.Take(1), 'x')))
	require.Equal(t, "b", string(r.Rest))
}
