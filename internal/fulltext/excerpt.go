package fulltext

import (
	"bytes"
	"strings"
	"unicode/utf8"
)

const (
	// matchesWeighed bounds the matches among which Excerpt chooses.
	matchesWeighed = 256
	// boundaryReach is how far a cut moves to find a space, in bytes.
	boundaryReach = 16
)

// Excerpt returns text if it has at most size bytes. Of a longer one it returns about size bytes
// with as many different terms as possible, and marks the cuts with an ellipsis.
func (q *Query) Excerpt(text []byte, size int) string {
	if len(text) <= size {
		return strings.ToValidUTF8(string(text), "\uFFFD")
	}
	type match struct{ term, from, to int }
	var matches []match
	perTerm := make([]int, len(q.terms))
	q.match(text, func(term, from, to int) {
		// A common term must not use up the list before a rare one comes.
		if perTerm[term]++; perTerm[term] <= matchesWeighed/len(q.terms) {
			matches = append(matches, match{term, from, to})
		}
	})
	lead, from, most := size/4, 0, 0
	for i, first := range matches {
		clear(perTerm)
		terms := 0
		for _, m := range matches[i:] {
			if m.to-first.from <= size-lead && perTerm[m.term] == 0 {
				perTerm[m.term], terms = 1, terms+1
			}
		}
		if terms > most {
			from, most = max(min(first.from-lead, len(text)-size), 0), terms
		}
	}
	to := wordBoundary(text, from+size)
	from = wordBoundary(text, from)
	out := strings.TrimSpace(strings.ToValidUTF8(string(text[from:to]), "\uFFFD"))
	if from > 0 {
		out = "…" + out
	}
	if to < len(text) {
		out += "…"
	}
	return out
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
