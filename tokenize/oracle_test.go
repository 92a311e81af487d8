//go:build oracle

package tokenize

import (
	"bytes"
	"fmt"
	"sync"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
	"github.com/tiktoken-go/tokenizer/codec"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// oracles are the library's counters. Its vocabularies are Go source that is slow to compile, so the
// tests that use them have a build tag, which `make test` does not set.
var oracles = map[string]func() *codec.Codec{
	encodingO200K:  sync.OnceValue(codec.NewO200kBase),
	encodingCL100K: sync.OnceValue(codec.NewCl100kBase),
}

func (e *encodingUnderTest) oracle() *codec.Codec { return oracles[e.name]() }

// compare reports whether ours and the library's count of text are equal, and if not, says where they part.
func (e *encodingUnderTest) compare(t testing.TB, text []byte) bool {
	t.Helper()
	got := e.ours().Count(text)
	want, err := e.oracle().Count(string(text))
	if err != nil {
		t.Fatalf("%s: the library: %v", e.name, err)
	}
	if got == want {
		return true
	}
	_, tokens, _ := e.oracle().Encode(string(text))
	if len(text) > 200 {
		text = fmt.Appendf(text[:200:200], "... (%d bytes)", len(text))
	}
	if len(tokens) > 60 {
		tokens = tokens[:60]
	}
	t.Errorf("%s: %+q has %d tokens, Count says %d; they are %+q", e.name, text, want, got, tokens)
	return false
}

// compareAll compares in both encodings.
func compareAll(t testing.TB, text []byte) bool {
	t.Helper()
	ok := true
	for i := range encodings {
		ok = encodings[i].compare(t, text) && ok
	}
	return ok
}

// Whole files, lines, and windows of every length at every place, which cuts characters, words and runs of
// white space in all ways, and puts every piece near the end of the text, where loads of 16 bytes are unsafe.
func TestCorpus(t *testing.T) {
	t.Parallel()
	for name, text := range corpus(t) {
		t.Run(name, func(t *testing.T) {
			compareAll(t, text)
			for line := range bytes.Lines(text) {
				compareAll(t, line)
			}
			step := 3
			if testing.Short() {
				step = 31
			}
			for i, n := 0, 1; i < len(text); i, n = i+step, n%40+1 {
				if !compareAll(t, text[i:min(i+n, len(text))]) && t.Failed() {
					return
				}
			}
		})
	}
}

// The embedded vocabularies are the library's, token by token, and every token is found as a piece.
func TestVocabularyIsTheLibrarys(t *testing.T) {
	suite.Sequential(t)
	if testing.Short() {
		t.Skip("it compares whole vocabularies")
	}
	t.Parallel()
	for i := range encodings {
		e := &encodings[i]
		v := parseVocabulary(vocabularyFile(e.name))
		lib := e.oracle()
		pieces := &e.ours().bpe.pieces
		for id := range v.size() {
			want, err := lib.Decode([]uint{uint(id)})
			require.NoError(t, err)
			if want != string(v.token(uint32(id))) {
				t.Fatalf("%s: token %d is %q in the library, %q here: run go generate", e.name, id, want, v.token(uint32(id)))
			}
			token := []byte(want)
			found := false
			if len(token) <= maxShort {
				found = pieces.hasShort(shortKey(token))
			} else {
				found = pieces.hasLong(token)
			}
			require.True(t, found, "%s: %q", e.name, token)
		}
		_, err := lib.Decode([]uint{uint(v.size())})
		require.Error(t, err, "the library knows more tokens than the file: run go generate")
		// Near misses: a token with a NUL behind it, which the key's padding must not hide.
		require.False(t, pieces.hasShort(shortKey([]byte("the\x00"))))
		require.False(t, pieces.hasShort(shortKey([]byte("\x00the"))))
	}
}

// Worst cases have the library's counts, at lengths around those at which the way changes.
func TestWorstCasesEqualTheLibrary(t *testing.T) {
	suite.Sequential(t)
	t.Parallel()
	for _, w := range worstCases {
		for _, n := range []int{1, 2, 3, 7, 8, 9, 14, 15, 16, 17, 31, 32, 33, 63, 64, 65, 66, 95, 96, 97, 127, 128, 129, 130, 255, 256, 257, 600, 2500} {
			if n > 300 && testing.Short() {
				continue
			}
			compareAll(t, repeated(w.unit, n))
		}
	}
}

// The two places where the library departs from the expressions. New does not.
func TestLibraryDepartures(t *testing.T) {
	suite.Sequential(t)
	t.Parallel()
	for i := range encodings {
		e, w := &encodings[i], writtenEncodings[encodings[i].name]()
		for _, c := range []struct {
			text          string
			here, written int
		}{
			{"a\n \n b", 4, 3},
			{"a\n\n\n b", 3, 3},
			{"a \n b", 3, 3},
			{"a\x7fb", 2, 3},
			{"\x7f", 0, 1},
		} {
			require.True(t, e.compare(t, []byte(c.text)))
			w.compare(t, c.text)
			require.Equal(t, c.here, e.ours().Count([]byte(c.text)), "%s %q", e.name, c.text)
			require.Equal(t, c.written, w.ours.Count([]byte(c.text)), "%s %q", e.name, c.text)
		}
	}
}

// Where alone says yes the expressions, as the general way and the library match them, say the same, whatever
// comes after the two characters.
func TestAlone(t *testing.T) {
	suite.Sequential(t)
	t.Parallel()
	for i := range encodings {
		for _, c := range []*Counter{encodings[i].ours(), writtenEncodings[encodings[i].name]().ours} {
			end := (*bpe).endO200k
			if c.encoding == encodingCL100K {
				end = (*bpe).endCL100K
			}
			yes := 0
			for n := range cases(1 << 14) {
				text := []byte{byte(n >> 7), byte(n & 0x7F), 0}
				if !c.bpe.classes.alone(text[0], text[1]) {
					continue
				}
				yes++
				for third := range byte(utf8.RuneSelf) {
					text[2] = third
					require.Equal(t, 1, end(c.bpe, text, 0), "%s %+q", c.encoding, text)
				}
				if text[1] == 0 {
					require.Equal(t, 1, end(c.bpe, text[:1], 0), "%s %+q", c.encoding, text[:1])
				}
				if c.bpe.asLibrary {
					encodings[i].compare(t, text[:2])
				}
			}
			require.Positive(t, yes)
		}
	}
	require.False(t, encodings[0].ours().bpe.classes.alone('1', 0xC2))
	require.False(t, encodings[0].ours().bpe.classes.alone(0xC2, ' '))
}

// FuzzCount compares with the library, and the other way of matching with the expressions as written.
func FuzzCount(f *testing.F) {
	for _, text := range corpus(f) {
		for i := 0; i < len(text); i += 400 {
			f.Add(text[i:min(i+100, len(text))])
		}
	}
	for _, w := range worstCases {
		f.Add(repeated(w.unit, 130))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		if len(text) > 4096 {
			return
		}
		compareAll(t, text)
		if len(text) <= 256 {
			for _, e := range writtenEncodings {
				e().compare(t, string(text))
			}
		}
	})
}
