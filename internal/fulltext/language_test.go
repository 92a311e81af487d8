package fulltext

import (
	"math/rand/v2"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

func finds(t *testing.T, language, query, text string) bool {
	found := false
	parse(t, query).in(language).match([]byte(text), func(_, _, _ int) { found = true })
	return found
}

func TestInflectionsMatch(t *testing.T) {
	for _, c := range []struct{ language, one, other string }{
		{"", "собака", "Собаками"},
		{"", "новый", "новая"},
		{"", "ёлка", "елки"},
		{"", "соба\u0301ка", "собаки"},
		{"", `"новый заказ"`, `"новые заказы"`},
		{"de", "заказ", "заказов"},
		{"", "كتاب", "الكتاب"},
		{"", "مدرسة", "بالمدرسة"},
		{"", "புத்தகம்", "புத்தகங்கள்"},
		{"da", "faktura", "fakturaerne"},
		{"de", "Rechnung", "Rechnungen"},
		{"de-AT", "Haus", "Häusern"},
		{"German", "Änderung", "A\u0308nderungen"},
		{"es", "información", "informaciones"},
		{"fi", "kylä", "kylässä"},
		{"fr", "cheval", "chevaux"},
		{"ga", "bád", "mbád"},
		{"hu", "számla", "számlát"},
		{"it", "fattura", "fatturi"},
		{"nl", "rekening", "rekeningen"},
		{"nb", "regning", "regningene"},
		{"pt_BR", "informação", "informações"},
		{"ro", "student", "studentului"},
		{"ro", "lucrează", "lucrați"},
		{"sv", "faktura", "fakturorna"},
		{"tr", "kitap", "KİTAPLARI"},
	} {
		require.True(t, finds(t, c.language, c.one, c.other), "%v", c)
		require.True(t, finds(t, c.language, c.other, c.one), "%v, reversed", c)
	}
	require.False(t, finds(t, "", "Rechnung", "Rechnungen"), "no setting")
	require.False(t, finds(t, "python", "Rechnung", "Rechnungen"), "not a language")
	require.False(t, finds(t, "de", "Rechnung", "Rechner"))
	require.False(t, finds(t, "", "собака", "собрание"))
}

func TestLanguageOnlyAddsMatches(t *testing.T) {
	for language := range latinStemmers {
		for query, text := range map[string]string{
			"refunds": "refunded", "informacion": "información", "ete": "été", "новыи": "новый", "A-19": "a-19",
			`"Rechnung Rechnungen"`: "rechnung rechnungen",
		} {
			require.True(t, finds(t, language, query, text), "%s: %q in %q", language, query, text)
		}
	}
}

func TestEachContextHasItsLanguage(t *testing.T) {
	q := parse(t, "Rechnung")
	s := NewScan(q, false)
	for _, metadata := range []string{`{"language":"de"}`, `{"language":"fr"}`, `{"language":7}`, `{}`, `{"language":"d\u0065"}`} {
		s.Begin(metadata, LanguageOf([]byte(metadata)))
		s.Add(Doc{}, []byte("Zwei Rechnungen"))
	}
	hits := q.Rank(s.Results, false)
	require.Len(t, hits, 2)
	require.Equal(t, "de", hits[1].Language)
}

// FuzzStemmers checks that no word makes a stemmer panic or loop, and that every word finds itself.
func FuzzStemmers(f *testing.F) {
	suite.Sequential(f)
	rng := rand.New(rand.NewPCG(5, 6))
	for _, alphabet := range []string{"aeinsrtlhyqućéäıİñãșß", "аеиоыйнсявшьё", "الوبفكسيتنهمةأآـً", "அஎவகஙளமதனட்ிுை"} {
		letters := []rune(alphabet)
		for range 10 {
			var text []rune
			for range 200 {
				text = append(text, letters[rng.IntN(len(letters))])
				if rng.IntN(5) == 0 {
					text = append(text, ' ')
				}
			}
			f.Add(string(text))
		}
	}
	f.Fuzz(func(t *testing.T, text string) {
		for _, w := range splitWords(text) {
			for name, s := range latinStemmers {
				if name != s.names[0] {
					continue
				}
				found := false
				newMatcher([]Term{{Words: []Word{w}}}, s).match([]byte(text), func(_, _, _ int) { found = true })
				require.True(t, found, "%s: %q", name, w)
				if stemmerOf(w.Folded, s) != s {
					break // the setting plays no part
				}
			}
		}
	})
}
