package fulltext

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

// So many words displace each other thousands of times.
func TestWordsKeepTheClassOfTheirStem(t *testing.T) {
	for range 2 {
		for i := range classSlots / 4 {
			word := "re" + strconv.FormatInt(int64(i), 36) + "ings"
			require.Equal(t, classOfStem(stem(word)), classOfWord([]byte(word)), word)
		}
	}
}

func TestAQueryStemsOnlyWordsThatMayMatch(t *testing.T) {
	text := []byte("refunded")
	for i := range 1000 {
		text = strconv.AppendInt(append(text, " refuse"...), int64(i), 10)
	}
	q, err := Parse("refunds")
	require.NoError(t, err)
	m, matches := q.in(""), 0
	m.match(text, func(_, _, _ int) { matches++ })
	require.Equal(t, 1, matches)
	require.Less(t, len(m.known), 20)
}
