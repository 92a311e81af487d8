package fulltext

import (
	"bytes"
	"math"
	"strings"
	"unicode/utf8"
)

// boundaryReach is how far a cut moves to find a space, in bytes.
const boundaryReach = 16

// Excerpt returns text if it has at most size bytes. Of a longer one it returns about size bytes
// around the best match, and marks the cuts with an ellipsis. language is the setting of the text's
// context.
func (q *Query) Excerpt(text []byte, language string, size int) string {
	if len(text) <= size {
		return validText(text)
	}
	return q.excerpt(source{text: text}, language, size)
}

// excerpt is Excerpt for a text with more than size bytes.
func (q *Query) excerpt(src source, language string, size int) string {
	text := src.text
	from := q.locate(src, language, size)
	to := wordBoundary(text, from+size)
	from = wordBoundary(text, from)
	var before, after string
	if from > 0 {
		before = "…"
	}
	if to < len(text) {
		after = "…"
	}
	return before + strings.TrimSpace(validText(text[from:to])) + after
}

// validText returns text as valid UTF-8. Nearly all text is, and checking is much faster than repairing.
func validText(text []byte) string {
	if utf8.Valid(text) {
		return string(text)
	}
	return strings.ToValidUTF8(string(text), "\uFFFD")
}

// Locate returns the offset of the size bytes of text that match best, 0 if nothing matches. A term
// counts the more the rarer it is in the text, so that an id outweighs the words that every row of
// a table has. Among equal places, the one whose terms are closest together wins.
func (q *Query) Locate(text []byte, language string, size int) int {
	return q.locate(source{text: text}, language, size)
}

func (q *Query) locate(src source, language string, size int) int {
	text, m := src.text, q.in(language)
	counts := make([]int, len(q.terms))
	var present []int
	m.matchSource(src, func(term, _, _ int) {
		if counts[term] == 0 {
			present = append(present, term)
		}
		counts[term]++
	})
	if len(present) == 0 {
		return 0
	}
	worth := make([]float64, len(q.terms))
	latest := make([]int, len(q.terms)) // where each term last started
	for _, term := range present {
		worth[term] = q.terms[term].Weight * math.Log1p(float64(len(text))/float64(size*counts[term]))
		latest[term] = -size - 1
	}
	lead := size / 4
	var best struct {
		score      float64
		from, span int
	}
	m.matchBytes(src, func(term, from, to int) {
		latest[term] = from
		score, first := 0.0, term
		for _, other := range present {
			if other != term && to-latest[other] > size-lead {
				continue
			}
			score += worth[other]
			if latest[other] < latest[first] {
				first = other
			}
		}
		span := to - latest[first]
		if first > term { // "row 7" is a better match than "7\nrow"
			span *= 2
		}
		if score > best.score || score == best.score && span < best.span {
			best.score, best.from, best.span = score, latest[first], span
		}
	})
	return max(min(best.from-lead, len(text)-size), 0)
}

// wordBoundary moves a cut forward to a space nearby, or else to the start of a character.
func wordBoundary(text []byte, at int) int {
	if at == 0 {
		return 0
	}
	if i := bytes.IndexAny(text[at:min(at+boundaryReach, len(text))], " \n"); i >= 0 {
		return at + i
	}
	for at < len(text) && !utf8.RuneStart(text[at]) {
		at++
	}
	return at
}
