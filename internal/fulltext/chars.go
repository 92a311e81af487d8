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
	case isEmoji(r):
		return classLetter | classAlone
	case isIgnorable(r), continuesSyllable(r):
		return classMark | classFolds
	// The voicing marks of half-width kana are not marks in Unicode.
	case unicode.IsMark(r), r == '\uff9e', r == '\uff9f':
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

// isEmoji reports whether r is a pictograph. Go has no table of them, so these are the symbols of
// the blocks that have nearly all.
func isEmoji(r rune) bool {
	return (r >= 0x2600 && r <= 0x27bf || r >= 0x2b00 && r <= 0x2bff || r >= 0x1f000 && r <= 0x1faff) && unicode.Is(unicode.So, r)
}

// isFlagLetter reports whether r is a regional indicator, two of which make a flag.
func isFlagLetter(r rune) bool { return r >= 0x1f1e6 && r <= 0x1f1ff }

// isIgnorable reports whether r neither ends a word nor tells it from others: a skin tone, or an
// invisible character such as a soft hyphen, a joiner or a mark of direction. The zero-width space
// does end a word.
func isIgnorable(r rune) bool {
	return r >= 0x1f3fb && r <= 0x1f3ff || r != '\u200b' && unicode.Is(unicode.Cf, r)
}

// continuesSyllable reports whether r is the vowel or final consonant of decomposed Hangul.
func continuesSyllable(r rune) bool { return r >= 0x1160 && r <= 0x11ff }

// plainLetters are the letters that have a plain spelling, but no decomposition in Unicode.
var plainLetters = map[rune]string{'ß': "ss", 'æ': "ae", 'œ': "oe", 'ø': "o", 'ł': "l", 'đ': "d", 'ı': "i", 'ς': "σ"}

// optionalMarks are the characters that people leave out when they type a word. Marks that tell
// words apart, such as the vowels of Devanagari and the tones of Thai, are not among them.
var optionalMarks = &unicode.RangeTable{R16: []unicode.Range16{
	{Lo: 0x0300, Hi: 0x036f, Stride: 1}, // accents
	{Lo: 0x0591, Hi: 0x05c7, Stride: 1}, // Hebrew points
	{Lo: 0x0640, Hi: 0x0640, Stride: 1}, // Arabic tatweel
	{Lo: 0x064b, Hi: 0x065f, Stride: 1}, // Arabic vowels and hamza
	{Lo: 0x20e3, Hi: 0x20e3, Stride: 1}, // keycap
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
		} else if continuesSyllable(r) {
			dst = append(dst[:0], norm.NFC.Bytes(utf8.AppendRune(dst, r))...)
		} else if !unicode.Is(optionalMarks, r) && !isIgnorable(r) {
			dst = utf8.AppendRune(dst, r)
		}
	}
	return dst
}
