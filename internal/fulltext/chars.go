package fulltext

import (
	"sync"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/unicode/norm"
)

// class is a set of properties of a character. Zero is a separator.
type class uint8

const (
	classLetter class = 1 << iota // or digit
	classMark                     // belongs to the character before it
	classAlone                    // a letter that is a word by itself: see unspaced
	classFolds                    // appendFolded changes it
)

// classOf returns the class of a character.
func classOf(r rune) class {
	if table := classes(); int(r) < len(table) {
		return table[r]
	}
	return classify(r)
}

// classes holds the classes of the Basic Multilingual Plane. Looking each character up in Unicode's
// tables would make Russian or Chinese many times slower to scan than English.
var classes = sync.OnceValue(func() *[1 << 16]class {
	table := new([1 << 16]class)
	for r := range table {
		table[r] = classify(rune(r))
	}
	return table
})

func classify(r rune) (c class) {
	switch {
	// The soft hyphen and the voicing marks of half-width kana are not marks in Unicode.
	case unicode.IsMark(r), r == '\u00ad', r == '\uff9e', r == '\uff9f':
		c = classMark
	case !unicode.IsLetter(r) && !unicode.IsNumber(r):
		return 0
	case unspaced(r):
		c = classLetter | classAlone
	default:
		c = classLetter
	}
	if char := string(r); string(appendFolded(nil, []byte(char))) != char {
		c |= classFolds
	}
	return c
}

// asciiWord maps an ASCII letter or digit to its lower case, and other bytes to 0.
var asciiWord = func() (table [256]byte) {
	for c := range rune(utf8.RuneSelf) {
		if unicode.IsLetter(c) || unicode.IsDigit(c) {
			table[c] = byte(unicode.ToLower(c))
		}
	}
	return table
}()

// unspaced reports whether r belongs to a script in which spaces do not mark the words. Korean has
// spaces, but attaches particles to its nouns: 환불을 is 환불 as an object.
func unspaced(r rune) bool {
	return r >= 0xe00 && (r == 'ー' || r == 'ｰ' || unicode.In(r, unicode.Han, unicode.Hiragana,
		unicode.Katakana, unicode.Hangul, unicode.Thai, unicode.Lao, unicode.Khmer, unicode.Myanmar))
}

// plainLetters are the letters that have a plain spelling, but no decomposition in Unicode.
var plainLetters = map[rune]string{'ß': "ss", 'æ': "ae", 'œ': "oe", 'ø': "o", 'ł': "l", 'đ': "d", 'ı': "i", 'ς': "σ"}

// optionalMarks are the characters that people leave out when they type a word. Marks that tell
// words apart, such as the vowels of Devanagari and the tones of Thai, are not among them.
var optionalMarks = &unicode.RangeTable{R16: []unicode.Range16{
	{Lo: 0x00ad, Hi: 0x00ad, Stride: 1}, // soft hyphen
	{Lo: 0x0300, Hi: 0x036f, Stride: 1}, // accents
	{Lo: 0x0591, Hi: 0x05c7, Stride: 1}, // Hebrew points
	{Lo: 0x0640, Hi: 0x0640, Stride: 1}, // Arabic tatweel
	{Lo: 0x064b, Hi: 0x065f, Stride: 1}, // Arabic vowels and hamza
	{Lo: 0xfe00, Hi: 0xfe0f, Stride: 1}, // variation selectors
}}

// appendFolded appends one character in lower case, in its compatibility form, and without
// optionalMarks.
func appendFolded(dst, char []byte) []byte {
	if parts := norm.NFKD.Properties(char).Decomposition(); parts != nil {
		char = parts
	}
	for _, r := range string(char) {
		r = unicode.ToLower(r)
		if plain, ok := plainLetters[r]; ok {
			dst = append(dst, plain...)
		} else if !unicode.Is(optionalMarks, r) {
			dst = utf8.AppendRune(dst, r)
		}
	}
	return dst
}
