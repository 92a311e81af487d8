package fulltext

import (
	"fmt"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

// recallFrom returns the hits for a message among texts, whose seqs count from 1.
func recallFrom(message string, texts []string) (*Query, []Hit) {
	scan := func(s *Scan) []*Result {
		s.Begin("c", "")
		for i, text := range texts {
			s.Add(Doc{Seq: uint64(i + 1), Role: "user"}, []byte(text))
		}
		return s.Results
	}
	q := ParseProse(message)
	if q.TooLong() {
		census := NewCensus(q)
		results := scan(census)
		results[0].Having = census.Census()
		q = q.Narrow(q.Rarest(results))
	}
	return q, q.Rank(scan(NewScan(q, false)), false)
}

// numberedWords returns so many different words, each followed by a separator.
func numberedWords(n int, separator string) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprint(&b, "w", i, separator)
	}
	return b.String()
}

func TestQuestionCountsWhereverItStands(t *testing.T) {
	suite.Sequential(t)
	// Each word of the paste is rarer than those of the question, and comes with another one.
	texts := []string{"My dog is called Biscuit.", "A dog barked.", "Somebody called."}
	for i := range 200 {
		texts = append(texts, fmt.Sprint("About w", 2*i, " and w", 2*i+1, " today."))
	}
	const question = "What is my dog called?"
	for _, words := range []int{50, 80, 2000, ProseMax / 4} {
		paste := numberedWords(words, ". ")
		messages := map[string]string{
			"after":     paste + question,
			"before":    question + "\n" + paste,
			"statement": paste + "Say what my dog is called",
		}
		if len(paste) < ProseMax/2 {
			messages["between"] = paste + question + " " + paste
		}
		for name, message := range messages {
			q, hits := recallFrom(message, texts)
			require.False(t, q.TooLong())
			require.Contains(t, []uint64{hits[0].Seq, hits[1].Seq, hits[2].Seq}, uint64(1), "%s, %d words", name, words)
		}
	}
}

func TestRarestTermsStandForALongMessage(t *testing.T) {
	common := numberedWords(300, " ")
	texts := []string{common, "zebra", common, common, "退款"}
	for rare, want := range map[string]uint64{"zebra": 2, "退款": 5} {
		unknown := strings.ReplaceAll(common, "w", "unknown")
		_, hits := recallFrom(common+rare+" "+unknown, texts)
		var seqs []uint64
		for _, h := range hits {
			seqs = append(seqs, h.Seq)
		}
		require.Contains(t, seqs, want)
	}
}

// Older nodes get a narrowed query as text, and must number its terms in the same way.
func TestQueryAsText(t *testing.T) {
	q := ParseProse("Did Anna's orders A-19 and 订单有货 reach anna@example.com?")
	require.Equal(t, "anna orders a_19 订单 单有 有货 reach anna_example_com ", q.String())
	require.Equal(t, q.String(), ParseProse(q.String()).String())
}

func TestLongRepliesDoNotFillTheQuotation(t *testing.T) {
	texts := []string{"My sprint ends in March.", "Hello.", "Thanks."}
	for range 8 {
		texts = append(texts, strings.Repeat("A sprint ends with a review of all that was planned. ", 38))
	}
	q, hits := recallFrom("When does my sprint end?", texts)
	require.Equal(t, uint64(1), hits[len(hits)-1].Seq, "the lowest score")
	count := func(text []byte) int { return len(text) / 4 }
	// Exactly two long replies would fit.
	two, _ := q.Quote(hits[:2], "c", 2000, 2000, count)
	text, _ := q.Quote(hits, "c", 2000, count(two), count)
	require.Contains(t, string(text), "March")
	require.Contains(t, string(text), "review", "the best hit stays, however long")
}

func TestExcerptFindsAnyRow(t *testing.T) {
	var table strings.Builder
	for i := range 3000 {
		fmt.Fprintf(&table, "row %d: status %s, amount %d\n", i, [...]string{"paid", "open"}[i/500%2], 2999-i)
	}
	for _, i := range []int{0, 700, 1501, 2999} {
		for _, query := range []string{`row %d`, `"row %d"`, `row %d paid open`} {
			got := parse(t, fmt.Sprintf(query, i)).Excerpt([]byte(table.String()), "", 240)
			if strings.Contains(query, "paid") && strings.Contains(got, fmt.Sprintf("amount %d\n", i)) {
				continue // an equally good match; the common words alone must not win
			}
			require.Contains(t, got, fmt.Sprintf("row %d:", i), query)
		}
	}
}

func FuzzProse(f *testing.F) {
	f.Add("Is A-19 here? 退款。\xff\nОк. " + numberedWords(70, "? "))
	f.Fuzz(func(t *testing.T, message string) {
		if ParseProse(message) == nil {
			return
		}
		q, _ := recallFrom(message, []string{message})
		require.LessOrEqual(t, len(q.terms), TermsMax)
		for _, term := range q.terms {
			require.True(t, term.Weight > 0 && term.Weight <= 1, "%v", term)
		}
	})
}
