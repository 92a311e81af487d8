package tokenize

import (
	"math/bits"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// blockAlphabet has each kind of byte. Those that end a block come last.
var blockAlphabet = []string{
	"a", "s", "Z", "the", "1", " ", "\t", "\v", "\f", "\n", "\r", "/", ".", "_", "\x00", "\x1c",
	"'", "'ll", "\x7f", "é", "É", "\u0301", "\u00a0", "٣", "漢",
}

// compareBlock checks the pieces of the first block of text, and returns their number. Equal counts alone
// would hide most wrong boundaries.
func compareBlock(t *testing.T, text string) (found int) {
	w := writtenEncodings[encodingO200K]()
	w.compare(t, text)
	_, pieces := w.count(t, text)
	var block [blockRoom]byte
	copy(block[:], text+"\x7f")
	from := 0
	for ends := pieceEnds(&block); ends != 0; ends &= ends - 1 {
		end := bits.TrailingZeros64(ends)
		require.Equal(t, pieces[found], text[from:end], "%+q", text)
		from = end
		found++
	}
	return found
}

func TestBlocksSplitAsTheExpression(t *testing.T) {
	suite.Sequential(t)
	t.Parallel()
	require.Equal(t, 7, compareBlock(t, "if maxSize>1000 {\n}"), "all pieces but the last")
	for b := range rune(del) {
		compareBlock(t, strings.ReplaceAll("a?b??A ?\n?1?.? end", "?", string(b)))
	}
	rnd := rand.New(rand.NewPCG(11, 12))
	for range cases(10_000) {
		// Few symbols make long runs, and all of their orders.
		symbols := rnd.Perm(len(blockAlphabet))[:2+rnd.IntN(6)]
		var text strings.Builder
		for range rnd.IntN(2 * blockBytes) {
			text.WriteString(blockAlphabet[symbols[rnd.IntN(len(symbols))]])
		}
		compareBlock(t, text.String())
	}
}

func FuzzBlocks(f *testing.F) {
	f.Add([]byte("Each of these bytes stands for one symbol of the alphabet, and there are more than a block has."), uint8(15))
	f.Fuzz(func(t *testing.T, symbols []byte, highest uint8) {
		alphabet := blockAlphabet[:1+int(highest)%len(blockAlphabet)]
		var text strings.Builder
		for _, symbol := range symbols[:min(len(symbols), 3*blockBytes)] {
			text.WriteString(alphabet[int(symbol)%len(alphabet)])
		}
		compareBlock(t, text.String())
	})
}

func TestCountWithAllTablesInUse(t *testing.T) {
	suite.Sequential(t)
	w := newWritten(encodingO200K)
	for range len(w.ours.bpe.recent.all) {
		require.NotNil(t, w.ours.bpe.recent.acquire())
	}
	require.Nil(t, w.ours.bpe.recent.acquire())
	w.compare(t, strings.Repeat("func (xqzt *Tbl) größe() ", 100))
}
