package cli

import (
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"
)

const (
	zeroWidthNonJoiner = '\u200c' // between letters of Persian, for example
	zeroWidthJoiner    = '\u200d' // within emoji
)

// clean returns a text of strangers as a terminal may print it. Control characters, escape
// sequences and marks for the direction of writing are shown, not obeyed: as \x1b or \u202e. Lines
// stay lines.
func clean(s string) string {
	s = strings.ReplaceAll(s, "\r\n", "\n")
	var b strings.Builder
	for len(s) > 0 {
		r, n := utf8.DecodeRuneInString(s)
		switch {
		case r == utf8.RuneError && n == 1:
			b.WriteString(`\x` + strconv.FormatUint(uint64(s[0]), 16))
		case r == '\t':
			b.WriteString("    ")
		case r == '\n', r == zeroWidthJoiner, r == zeroWidthNonJoiner, unicode.IsPrint(r), unicode.Is(unicode.Zs, r):
			b.WriteRune(r)
		default:
			quoted := strconv.QuoteRuneToASCII(r)
			b.WriteString(quoted[1 : len(quoted)-1])
		}
		s = s[n:]
	}
	return b.String()
}

// line is clean for a text that must stay in one line.
func line(s string) string { return strings.ReplaceAll(clean(s), "\n", `\n`) }

// columnsOf is the number of columns that a terminal takes for r.
func columnsOf(r rune) int {
	if r == zeroWidthJoiner || r == zeroWidthNonJoiner || unicode.In(r, unicode.Mn, unicode.Me) {
		return 0
	}
	if kind := width.LookupRune(r).Kind(); kind == width.EastAsianWide || kind == width.EastAsianFullwidth {
		return 2
	}
	return 1
}

// wrap cleans a text and breaks it into lines of so many columns: between words, or within one that
// is longer than a line. Of more than most lines, the last becomes "..."; 0 is no limit.
func wrap(s string, columns, most int) []string {
	if most > 0 { // do not clean a megabyte for four lines
		s = firstBytes(s, most*columns*utf8.UTFMax*4)
	}
	var lines []string
	for paragraph := range strings.SplitSeq(clean(s), "\n") {
		for {
			end := lineEnd(paragraph, columns)
			lines = append(lines, strings.TrimRight(paragraph[:end], " "))
			if most > 0 && len(lines) > most {
				return append(lines[:most-1], "...")
			}
			if paragraph = strings.TrimLeft(paragraph[end:], " "); paragraph == "" {
				break
			}
		}
	}
	return lines
}

// cut cleans a text and returns as much of its first line as fits.
func cut(s string, columns int) string {
	s = line(s)
	used := 0
	for i, r := range s {
		if used += columnsOf(r); used > columns {
			return s[:i]
		}
	}
	return s
}

// firstBytes returns the beginning of s, which ends with a whole character.
func firstBytes(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for n > 0 && !utf8.RuneStart(s[n]) {
		n--
	}
	return s[:n]
}

// lineEnd returns where the first line of s ends.
func lineEnd(s string, columns int) int {
	used, space := 0, 0
	for i, r := range s {
		if used += columnsOf(r); used > columns && i > 0 {
			if r == ' ' || space == 0 {
				return i
			}
			return space
		}
		if r == ' ' {
			space = i + 1
		}
	}
	return len(s)
}

// pad fills a line up with spaces.
func pad(s string, columns int) string {
	for _, r := range s {
		columns -= columnsOf(r)
	}
	return s + strings.Repeat(" ", max(columns, 0))
}
