package fulltext

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A word matches one with its stem, and with a star also one that begins with it: anywhere in a phrase.
func TestPrefixesEqualAComparisonOfEachWord(t *testing.T) {
	rng := rand.New(rand.NewPCG(5, 6))
	vocabulary := strings.Fields("run Running runs runway rü Rückgabe the Thesis dying die sky skies possibility possible a 19 190 οδός οδικός")
	pick := func() string { return vocabulary[rng.IntN(len(vocabulary))] }
	for range 500 {
		var text, typed []string
		for range 30 {
			text = append(text, pick())
		}
		for range 1 + rng.IntN(4) {
			var phrase []string
			for range 1 + rng.IntN(2) {
				word := []rune(pick())
				if rng.IntN(2) == 0 {
					word = append(word[:1+rng.IntN(len(word))], '*')
				}
				phrase = append(phrase, string(word))
			}
			typed = append(typed, strings.Join(phrase, " "))
		}
		// The other phrases share words and prefixes with the first, and must not disturb it.
		first, want, got := strings.Fields(typed[0]), 0, 0
		for i := range len(text) - len(first) + 1 {
			if slices.EqualFunc(first, text[i:i+len(first)], wordMatches) {
				want++
			}
		}
		q := parse(t, `"`+strings.Join(typed, `" "`)+`"`)
		q.in("").match([]byte(strings.Join(text, " ")), func(term, _, _ int) {
			if term == 0 {
				got++
			}
		})
		require.Equal(t, want, got, "%q in %q", typed, text)
	}
}

func wordMatches(typed, word string) bool {
	x, y := wordsOf(typed)[0], wordsOf(word)[0]
	return stem(x) == stem(y) || strings.HasSuffix(typed, "*") && strings.HasPrefix(y, x)
}

func TestProseHasNoPrefixes(t *testing.T) {
	require.False(t, ParseProse("It is **cat** food.").HasPrefix())
}
