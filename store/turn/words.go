package turn

import (
	"math/bits"
	"math/rand/v2"
	"unicode"
	"unicode/utf8"
)

// wordsPrime is the modulus of words.hash. With a power of two, some texts would collide for every base.
const wordsPrime = 1<<61 - 1

var wordsBase = 1<<32 + rand.Uint64N(wordsPrime-1<<32)

// words is a polynomial hash of a text without its white space. Unlike Print.hash, that of two joined
// texts follows from theirs. It differs between processes, and is never stored.
type words struct {
	hash    uint64
	letters uint32
}

func wordsOf(text []byte) (w words) {
	for len(text) > 0 {
		r, size := utf8.DecodeRune(text)
		text = text[size:]
		if !unicode.IsSpace(r) {
			w.hash = multiplyAdd(w.hash, wordsBase, uint64(r)+1)
			w.letters++
		}
	}
	return w
}

// before returns the words of this text followed by a later one.
func (w words) before(later words) words {
	shift, square := uint64(1), wordsBase
	for n := later.letters; n > 0; n /= 2 {
		if n%2 == 1 {
			shift = multiplyAdd(shift, square, 0)
		}
		square = multiplyAdd(square, square, 0)
	}
	return words{multiplyAdd(w.hash, shift, later.hash), w.letters + later.letters}
}

// multiplyAdd returns a*b + c modulo wordsPrime. All three are below that.
func multiplyAdd(a, b, c uint64) uint64 {
	high, low := bits.Mul64(a, b)
	sum := (high<<3 | low>>61) + low&wordsPrime + c
	sum = sum>>61 + sum&wordsPrime
	if sum >= wordsPrime {
		sum -= wordsPrime
	}
	return sum
}

// said returns the words of a reply.
func (p Print) said() words { return words{p.wordsHash, p.letters} }
