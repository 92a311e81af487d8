package message

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

// Stored logs rely on the count, so it must not depend on where a stream is split.
func TestPagesAreCountedAlikeInChunks(t *testing.T) {
	words := []string{"/Type", "/Type", "/Page", "/Page", "/Pages", "/Ty", "pe", "/", " ", "\r\n            ", ">>", "x"}
	rng := rand.New(rand.NewPCG(1, 2))
	total := 0
	for range 20_000 {
		var text []byte
		for range rng.IntN(30) {
			text = append(text, words[rng.IntN(len(words))]...)
		}
		pages, size := countPagesOf(bytes.NewReader(text), make([]byte, 11+rng.IntN(20)))
		require.Equal(t, countPages(text), pages, "%q", text)
		require.EqualValues(t, len(text), size)
		total += pages
	}
	require.Greater(t, total, 1000)
}
