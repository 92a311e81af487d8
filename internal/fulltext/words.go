package fulltext

import (
	"encoding/binary"
	"math/bits"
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

// splitWords returns the words of a text.
func splitWords(text string) (words []Word) {
	for s := (splitter{text: []byte(text)}); s.next(); {
		words = append(words, s.current())
	}
	return words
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
			if f[asciiWord[text[i]]]>>(text[min(i+1, len(text)-1)]%32)&1 != 0 {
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

// stemFilter rules out most words that have none of a set of stems, without stemming them. For each
// first byte it has a bit for each second byte modulo 32, which is the same in both ASCII cases.
type stemFilter [256]uint32

// add admits the words that have this stem. Stemming keeps the first byte, and all but the last two
// of the stem: "dying" becomes "die".
func (f *stemFilter) add(stem string) {
	if len(stem) >= 4 || stem[0] >= utf8.RuneSelf {
		f[stem[0]] |= 1 << (stem[1] % 32)
	} else {
		f.addInitial(stem[0])
	}
}

// addInitial admits all words with this first byte.
func (f *stemFilter) addInitial(first byte) { f[first] = 1<<32 - 1 }

// addScript admits all ASCII words if first is ASCII, and otherwise all other words.
func (f *stemFilter) addScript(first byte) {
	for c := range byte(utf8.RuneSelf) {
		f.addInitial(first&utf8.RuneSelf | c)
	}
}

// admits reports whether a folded word may have one of the stems.
func (f *stemFilter) admits(word []byte) bool {
	return f[word[0]]>>(word[min(1, len(word)-1)]%32)&1 != 0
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
