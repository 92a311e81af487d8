package state

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/stretchr/testify/require"
)

// A corrupt chunk costs only the contexts that have bytes in it, also beside contexts of several chunks.
func TestSalvageKeepsContextsOfIntactChunks(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	m := newestMachine(0)
	var ids [][]byte
	for n := 0; len(ids) < 16; n++ {
		id := fmt.Appendf(nil, "<chat-%d>", n)
		if Of(id) != 0 {
			continue
		}
		ids = append(ids, id)
		longest := []int{2000, 3 * chunkStep}[rng.IntN(2)]
		fields := fmt.Appendf(nil, `"role":"user","content":"%s"`, bytes.Repeat(id, rng.IntN(longest)/len(id)))
		cmd := AppendMessage(BeginAppend(nil, AppendHeader{ID: id, Count: 1}), &Message{Fields: fields, Tokens: 1, Flags: FlagNoMetadata})
		var res Result
		require.NoError(t, m.Apply(m.index+1, EncodePut(nil, &Put{ID: id}), &res))
		require.NoError(t, m.Apply(m.index+1, cmd, &res))
	}
	var written bytes.Buffer
	m.BeginSnapshot(m.index, 1)
	_, err := m.CaptureSome(math.MaxInt).WriteTo(&written)
	require.NoError(t, err)
	file := written.Bytes()
	header, err := newChunkReader(bytes.NewReader(file))
	require.NoError(t, err)

	trailer := len(file) - chunkHeaderSize - trailerSize
	for at := int(header.offset); at < trailer; at += len(chunkAt(file, at)) {
		raw, err := s2.Decode(nil, chunkAt(file, at)[chunkHeaderSize:])
		require.NoError(t, err)
		corrupt := bytes.Clone(file)
		clear(chunkAt(corrupt, at)[chunkHeaderSize:])

		salvaged, _ := SalvageSnapshot(corrupt, 0, m.index, NewestRules, nil, nil)
		for _, id := range ids {
			require.Equal(t, !bytes.Contains(raw, id), salvaged.Lookup(id) != nil, "%s without the chunk at %d", id, at)
		}
	}
}
