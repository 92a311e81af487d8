package tokenize

import (
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"unicode"

	"github.com/dlclark/regexp2/v2"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// The expressions as tiktoken has them (tiktoken_ext/openai_public.py).
var expressions = map[string]string{
	encodingO200K: strings.Join([]string{
		`[^\r\n\p{L}\p{N}]?[\p{Lu}\p{Lt}\p{Lm}\p{Lo}\p{M}]*[\p{Ll}\p{Lm}\p{Lo}\p{M}]+(?i:'s|'t|'re|'ve|'m|'ll|'d)?`,
		`[^\r\n\p{L}\p{N}]?[\p{Lu}\p{Lt}\p{Lm}\p{Lo}\p{M}]+[\p{Ll}\p{Lm}\p{Lo}\p{M}]*(?i:'s|'t|'re|'ve|'m|'ll|'d)?`,
		`\p{N}{1,3}`,
		` ?[^\s\p{L}\p{N}]+[\r\n/]*`,
		`\s*[\r\n]+`,
		`\s+(?!\S)`,
		`\s+`,
	}, "|"),
	encodingCL100K: `(?i:'s|'t|'re|'ve|'m|'ll|'d)|[^\r\n\p{L}\p{N}]?\p{L}+|\p{N}{1,3}| ?[^\s\p{L}\p{N}]+[\r\n]*|\s*[\r\n]+|\s+(?!\S)|\s+`,
}

// written counts by the expression as it is written and by the definition of merging.
type written struct {
	expression *regexp2.Regexp
	ours       *Counter // the same without asLibrary
}

var writtenEncodings = map[string]func() *written{
	encodingO200K:  sync.OnceValue(func() *written { return newWritten(encodingO200K) }),
	encodingCL100K: sync.OnceValue(func() *written { return newWritten(encodingCL100K) }),
}

func newWritten(encoding string) *written {
	c := &Counter{}
	c.load(encoding, false)
	// The group around it makes it another expression than the one the library has registered a compiled
	// form for, so that the interpreter runs it.
	return &written{regexp2.MustCompile(`(?:`+expressions[encoding]+`)`, regexp2.None), c}
}

func (w *written) count(t testing.TB, text string) (tokens int, pieces []string) {
	m, err := w.expression.FindStringMatch(text)
	for ; m != nil; m, err = w.expression.FindNextMatch(m) {
		pieces = append(pieces, m.String())
		tokens += len(w.ours.bpe.pairs.mergeByDefinition([]byte(m.String())))
	}
	require.NoError(t, err)
	return tokens, pieces
}

func (w *written) compare(t testing.TB, text string) {
	t.Helper()
	if want, pieces := w.count(t, text); want != w.ours.Count([]byte(text)) {
		t.Fatalf("%s: %+q has %d tokens by the expression as written, Count says %d; the pieces are %+q", w.ours.encoding, text, want, w.ours.Count([]byte(text)), pieces)
	}
}

// Without asLibrary the count is tiktoken's: that of the expressions as they are written.
func TestExpressionsAsWritten(t *testing.T) {
	suite.Sequential(t)
	t.Parallel()
	for _, e := range writtenEncodings {
		w := e()
		for _, text := range corpus(t) {
			for i := 0; i < len(text); i += 50 {
				w.compare(t, string(text[i:min(i+73, len(text))]))
			}
		}
		rnd := rand.New(rand.NewPCG(9, 10))
		alphabet := []string{" ", "  ", "\t", "\n", "\r", "\r\n", "\u00a0", "\u3000", "\u0085", "\x7f", "a", "A", "'s", ".", "/", "1", "漢", "\u0301", "\xff"}
		for range cases(10_000) {
			var b strings.Builder
			for range 1 + rnd.IntN(12) {
				b.WriteString(alphabet[rnd.IntN(len(alphabet))])
			}
			w.compare(t, b.String())
		}
		for r := rune(0); r <= unicode.MaxRune; r += 1 + r/rune(cases(400)) {
			w.compare(t, "a"+string(r)+"B"+string(r)+" "+string(r)+"\n"+string(r)+"1")
		}
	}
}
