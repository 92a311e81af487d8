package fulltext

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// recallAmong returns the hits among chats, which are listed oldest first.
func recallAmong(q *Query, chats [][]string) []Hit {
	s := NewScan(q, true)
	for n, chat := range chats {
		s.Begin(fmt.Sprint(n), "")
		for _, text := range slices.Backward(chat) {
			s.Add(Doc{Role: "user", Ms: int64(n + 1)}, []byte(text))
		}
	}
	s.Prune()
	return q.Recall(s.Results, func(Hit) bool { return false })
}

// A follow-up gets the previous topic and a new question its own, whatever the length of the previous
// reply, the number of other matches, and the age of the chat. Each fact is next to the match.
func TestFollowUpsAndNewTopics(t *testing.T) {
	seeds := uint64(100)
	if testing.Short() {
		seeds = 8
	}
	for seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 7))
		chats := [][]string{{"We booked a hotel in Innsbruck.", "It is 140 euros."}, {"Guess the name of my dog.", "Biscuit?"}}
		for i := range 20 + rng.IntN(400) {
			chats = append(chats, []string{fmt.Sprint("How much flour goes into cake ", i, "?"), "Two cups."})
		}
		reply := "Yes, Innsbruck. " + numberedWords(rng.IntN(400), " ")
		quote := func(question string) string {
			rng.Shuffle(len(chats), func(i, k int) { chats[i], chats[k] = chats[k], chats[i] })
			q := WithPrevious(ParseProse(question), "Remember the Innsbruck trip?", reply)
			text, _ := q.Quote(recallAmong(q, chats), "now", 400, 400, func(text []byte) int { return len(text) / 4 })
			return string(text)
		}
		require.Contains(t, quote("And how much was it again?"), "140 euros", seed)
		require.Contains(t, quote("Why?"), "140 euros", seed)

		chats = append(chats, slices.Repeat([]string{"Remember the Innsbruck trip: " + numberedWords(9, " ")}, rng.IntN(500)))
		require.Contains(t, quote("What is the name of my dog?"), "Biscuit", seed)
	}
}

func TestPreviousExchangeStaysWithinTermsMax(t *testing.T) {
	reply := strings.ReplaceAll(numberedWords(900, " "), "w", "r")
	for n := 1; n <= TermsMax; n++ {
		own := ParseProse(numberedWords(n, " "))
		q := WithPrevious(own, "w0 before", reply)
		require.Len(t, q.terms, min(n+previousTerms, TermsMax))
		require.Equal(t, own.terms, q.terms[:n])
		require.Equal(t, q.String(), ParseProse(q.String()).String(), "an older node numbers the terms alike")
	}
}

func TestRecentChatsFollowTheBestMatch(t *testing.T) {
	chats := slices.Repeat([][]string{{"The plan has changed."}}, 50)
	chats[0] = []string{"The plan changed."}
	var order []string
	for _, h := range recallAmong(ParseProse("Which plan?"), chats)[:3] {
		order = append(order, h.Context)
	}
	require.Equal(t, []string{"0", "49", "48"}, order)
}

func TestReplyToAnOldBestMatchComesBeforeWeakRecentMatches(t *testing.T) {
	chats := slices.Concat(
		[][]string{{"Which hotel in Innsbruck?", "Take the Adler."}},
		slices.Repeat([][]string{{"Bake it for an hour."}}, 200),
		slices.Repeat([][]string{{"The hotel was loud."}}, 20))
	hits := recallAmong(ParseProse("Which hotel did you suggest in Innsbruck?"), chats)
	require.Equal(t, "Take the Adler.", hits[1].Text)
}
