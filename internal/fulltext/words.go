package fulltext

import (
	"encoding/binary"
	"math/bits"
	"strings"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/english"
)

// maxWord is the longest word that is compared in full, in bytes. Of a longer one, such as a hash,
// only the start counts.
const maxWord = 64

// splitter walks over the words of a text. A word is a run of letters and digits or, in scripts
// without spaces and among emoji, one character with its marks. Punctuation only separates: A-19 is
// the words a and 19, and the query makes a phrase of them.
//
// This differs from the word boundaries of Unicode (UAX #29) on purpose. Those keep Anna's,
// order_id, example.com and 환불을 whole, so Anna, order, example and 환불 would not find them.
type splitter struct {
	text     []byte
	from, to int    // the current word in text
	word     []byte // the same in lower case and without accents
}

// next moves to the next word, and reports whether there is one.
func (s *splitter) next() bool {
	text, word, at := s.text, s.word[:0], s.to
	alone := false // word is a character that only marks may follow
	for s.from = at; at < len(text); {
		if c := text[at]; c < utf8.RuneSelf {
			if lower := asciiWord[c]; lower != 0 && !alone {
				if at++; len(word) < maxWord {
					word = append(word, lower)
				}
				continue
			}
			if len(word) > 0 {
				break
			}
			at++
			s.from = at
			continue
		}
		r, size := utf8.DecodeRune(text[at:])
		c := classOf(r)
		if len(word) > 0 && c&classMark == 0 && (alone || c == 0 || c&classAlone != 0) {
			break
		}
		char := text[at : at+size]
		at, alone = at+size, alone || c&classAlone != 0
		switch {
		case len(word) == 0 && c&classLetter == 0:
			s.from = at
		case len(word) >= maxWord:
		case c&classFolds != 0:
			word = appendFolded(word, char)
		default:
			word = append(word, char...)
		}
	}
	s.to, s.word = at, word
	return len(word) > 0
}

// Word is a word of a query.
type Word struct {
	Folded string `json:"folded"` // in lower case and without accents
	// Written is as in the text; "" if that is too long to be stemmed.
	Written string `json:"written,omitempty"`

	prefix bool // it also matches the words that begin with it
}

// written returns the current word as it is in the text, nil if it is too long to be stemmed.
func (s *splitter) written() []byte {
	if s.to-s.from > maxStemmed {
		return nil
	}
	return s.text[s.from:s.to]
}

// current returns a copy of the current word.
func (s *splitter) current() Word {
	return Word{Folded: string(s.word), Written: string(s.written())}
}

// splitWords returns the words of a text. word* is a prefix.
func splitWords(text string) (words []Word) {
	for s := (splitter{text: []byte(text)}); s.next(); {
		w := s.current()
		w.prefix = startsWithStar(text[s.to:])
		words = append(words, w)
	}
	return words
}

// startsWithStar reports whether the text after a word makes a prefix of it. The star of 2*3 does not.
func startsWithStar(rest string) bool {
	rest, found := strings.CutPrefix(rest, "*")
	next, _ := utf8.DecodeRuneInString(rest)
	return found && classOf(next)&classLetter == 0
}

// skip moves past the ASCII words that f rules out, and returns their number. Most of a scan is
// spent here, so it finds the words of 64 bytes at a time, as bits.
func (s *splitter) skip(f *stemFilter) (words int) {
	text, at := s.text[s.to:], 0
	var inWord uint64 // 1 if the byte before at is a letter
	for at < len(text) && text[at] < utf8.RuneSelf {
		letters, n := asciiLetters(text[at:])
		for starts := letters &^ (letters<<1 | inWord); starts != 0; starts &= starts - 1 {
			i := at + bits.TrailingZeros64(starts)
			if i+2 >= len(text) || f.has(text[i], text[i+1], text[i+2]) {
				s.to += i
				return words
			}
			words++
		}
		at, inWord = at+n, letters>>(n-1)
	}
	if inWord != 0 && at < len(text) { // the last word may go on with an accent: leave it to next
		for words--; at > 0 && asciiWord[text[at-1]] != 0; {
			at--
		}
	}
	s.to += at
	return words
}

// asciiLetters examines the first n bytes of text: up to 64, while they are ASCII. Bit i of letters
// is set if byte i is a letter or digit.
func asciiLetters(text []byte) (letters uint64, n int) {
	const ones, highs = 0x0101010101010101, 0x8080808080808080
	for ; n < 64; n += 8 {
		var x uint64
		if len(text)-n >= 8 {
			x = binary.LittleEndian.Uint64(text[n:])
		} else {
			x = highs // the end of the text counts as not ASCII
			for i := len(text) - 1; i >= n; i-- {
				x = x<<8 | uint64(text[i])
			}
		}
		// Adding 0x80-c to an ASCII byte sets its high bit if it is c or above.
		lower := x | 0x20*ones
		found := (lower+(0x80-'a')*ones)&^(lower+(0x7f-'z')*ones) | (x+(0x80-'0')*ones)&^(x+(0x7f-'9')*ones)
		// The multiplication gathers the eight high bits in the top byte.
		letters |= (found & highs) * 0x0002040810204081 >> 56 << n
		if x&highs != 0 {
			n += bits.TrailingZeros64(x&highs) / 8
			return letters & (1<<n - 1), n
		}
	}
	return letters, n
}

// stemFilter rules out most words that have none of a set of stems, without stemming them. It has a
// bit for the first three bytes of a word, each modulo 32, which is the same in both ASCII cases.
// Words that do not begin with ASCII have the second half.
type stemFilter [64][32]uint32

// row returns the bits of the words with this first byte.
func (f *stemFilter) row(first byte) *[32]uint32 { return &f[first/utf8.RuneSelf*32+first%32] }

func (f *stemFilter) has(first, second, third byte) bool {
	return f.row(first)[second%32]>>(third%32)&1 != 0
}

// add admits the words that have this English stem. A stem is the start of its word, except for up
// to two of these letters at its end: "dying" becomes "die", "skies" "sky", and "-bility" "-ble".
func (f *stemFilter) add(stem string) {
	kept := max(len(strings.TrimRight(stem, "eily")), len(stem)-2, 1)
	f.addPrefix(stem[:kept])
}

// addPrefix admits the words that begin with these bytes.
func (f *stemFilter) addPrefix(prefix string) {
	const all = 1<<32 - 1
	row := f.row(prefix[0])
	switch len(prefix) {
	case 1:
		for second := range row {
			row[second] = all
		}
	case 2:
		row[prefix[1]%32] = all
	default:
		row[prefix[1]%32] |= 1 << (prefix[2] % 32)
	}
}

// addScript admits all ASCII words if first is ASCII, and otherwise all other words.
func (f *stemFilter) addScript(first byte) {
	for c := range byte(32) {
		f.addPrefix(string([]byte{first&utf8.RuneSelf | c}))
	}
}

// admits reports whether a folded word may have one of the stems.
func (f *stemFilter) admits(word []byte) bool { return f.admitsStart(startOf(word)) }

func (f *stemFilter) admitsStart(s wordStart) bool { return f[s>>10][s>>5%32]>>(s%32)&1 != 0 }

// wordStart is the number of a word's bit in a stemFilter.
type wordStart uint16

func startOf(folded []byte) wordStart {
	last := len(folded) - 1
	first, second, third := folded[0], folded[min(1, last)], folded[min(2, last)]
	row := first/utf8.RuneSelf*32 + first%32
	return wordStart(row)<<10 | wordStart(second%32)<<5 | wordStart(third%32)
}

// stem returns the English stem of a folded word: refunds and refunded become refund.
func stem(word string) string {
	if word[len(word)-1] >= utf8.RuneSelf {
		return word // no English ending is there to remove
	}
	env := snowballstem.NewEnv(word)
	english.Stem(env)
	return env.Current()
}
