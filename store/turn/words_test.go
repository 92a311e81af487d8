package turn

import (
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestWordsOfJoinedTexts(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	letters := []rune("ab\x00é語🙂 \n\u3000")
	text := func() string {
		runes := make([]rune, random.IntN(300))
		for i := range runes {
			runes[i] = letters[random.IntN(len(letters))]
		}
		return string(runes)
	}
	for range 500 {
		first, second := text(), text()
		joined := wordsOf([]byte(first)).before(wordsOf([]byte(second)))
		require.Equal(t, wordsOf([]byte(first+"\n\n"+second)), joined)
		require.NotEqual(t, wordsOf([]byte(first+"a"+second)), wordsOf([]byte(first+"b"+second)))
	}
}

// A Thue-Morse sequence and its complement have the same polynomial hash modulo 2^64.
func TestWordsOfComplementaryTextsDiffer(t *testing.T) {
	text, complement := "a", "b"
	for range 12 {
		text, complement = text+complement, complement+text
	}
	require.NotEqual(t, wordsOf([]byte(text)), wordsOf([]byte(complement)))
}
