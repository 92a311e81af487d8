package fulltext

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// QueryMax bounds a query, in bytes.
	QueryMax = 1024
	// TermsMax bounds the distinct words and phrases of a query.
	TermsMax = 64
	// stemsKept bounds the words whose stems a Query remembers.
	stemsKept = 1 << 16
)

// Query is a parsed query. It remembers the words that it has seen, so only one goroutine may use
// it.
type Query struct {
	terms   []term
	stems   map[string]int // of all words of the terms: their numbers, from 1
	known   map[string]int // words of texts: the number of their stem, 0 for none
	filter  stemFilter     // of stems
	longest int            // words of the longest term
	split   splitter
	recent  []seenWord
}

// term is a word, or a phrase: words that must follow each other.
type term struct {
	words    []int
	required bool // it was quoted
}

// seenWord is a word of a text that some term has.
type seenWord struct{ number, from int }

// Parse parses the query of a search. A message matches if it has every quoted phrase, and at least
// one term. The error says what to change.
func Parse(text string) (*Query, error) {
	if len(text) > QueryMax {
		return nil, fmt.Errorf("must have at most %d bytes", QueryMax)
	}
	if !utf8.ValidString(text) {
		return nil, errors.New("must be UTF-8")
	}
	parts := strings.Split(strings.NewReplacer("“", `"`, "”", `"`).Replace(text), `"`)
	q := newQuery()
	for _, stopWords := range [...]bool{false, true} { // "the who" has nothing else
		for i, part := range parts {
			if quoted := i%2 == 1 && i < len(parts)-1; quoted {
				q.add(wordsOf(part), true)
			} else {
				q.addFree(part, stopWords)
			}
		}
		if len(q.terms) > TermsMax {
			return nil, fmt.Errorf("must have at most %d different words and phrases", TermsMax)
		}
		if len(q.terms) > 0 {
			return q, nil
		}
	}
	return nil, errors.New("must have at least one word")
}

// ParseProse makes a query of text that was not written as one, such as a user's message. Quotes
// mean nothing, and of a long text the first TermsMax terms count. It returns nil if there are only
// stop words.
func ParseProse(text string) *Query {
	q := newQuery()
	if q.addFree(text, false); len(q.terms) == 0 {
		return nil
	}
	q.terms = q.terms[:min(len(q.terms), TermsMax)]
	return q
}

func newQuery() *Query { return &Query{stems: map[string]int{}, known: map[string]int{}} }

// addFree adds the terms of text outside quotes.
func (q *Query) addFree(text string, withStopWords bool) {
	for chunk := range strings.FieldsSeq(separateScripts(text, withStopWords)) {
		if !withStopWords {
			chunk = clitics.ReplaceAllString(chunk, "$1$2")
		}
		words := wordsOf(chunk)
		// An identifier is a phrase, or the "a" of A-19 would match everywhere.
		if len(words) > 1 && isIdentifier(chunk) {
			q.add(words, false)
			continue
		}
		for i, word := range words {
			switch {
			case !isUnspaced(word):
				if withStopWords || !stopWords[word] {
					q.add(words[i:i+1], false)
				}
			case i+1 < len(words) && isUnspaced(words[i+1]):
				q.add(words[i:i+2], false) // these scripts are matched by bigrams
			case i == 0 || !isUnspaced(words[i-1]):
				q.add(words[i:i+1], false)
			}
		}
	}
}

// separateScripts puts spaces around text in scripts that have none, so that A-19 is an identifier
// in 订单A-19有货 too. Emoji count as stop words: without those, they become spaces.
func separateScripts(text string, withStopWords bool) string {
	var b strings.Builder
	inside := false
	for _, r := range text {
		if !withStopWords && isEmoji(r) {
			r = ' '
		}
		if classOf(r)&classMark == 0 && unspaced(r) != inside {
			inside = !inside
			b.WriteByte(' ')
		}
		b.WriteRune(r)
	}
	return b.String()
}

// clitics matches what an apostrophe attaches to a word and means nothing without it: the ends of
// "Anna's" and "we'll", the starts of "O'Brien" and "l'été", and a whole "won't", which is not
// about winning.
var clitics = regexp.MustCompile(`(?i)\pL+n['’]t\b|([\pL\pN])['’](?:s|d|m|ll|re|ve)\b|^\PL*\pL['’](\pL{3})`)

// isIdentifier reports whether the words of a chunk without spaces belong together, as in A-19,
// 3.14, user_id, an email address, a host name or a URL. Those of "follow-up" do not.
func isIdentifier(chunk string) bool {
	inner := strings.TrimFunc(chunk, func(r rune) bool { return classOf(r) == 0 })
	inner = strings.ReplaceAll(inner, "...", "") // "well...maybe"
	return !strings.ContainsFunc(inner, unspaced) &&
		(strings.ContainsFunc(inner, unicode.IsDigit) || strings.ContainsAny(inner, "_@."))
}

func isUnspaced(word string) bool {
	r, _ := utf8.DecodeRuneInString(word)
	return unspaced(r) || isFlagLetter(r)
}

// wordsOf returns the folded words of a text.
func wordsOf(text string) (words []string) {
	for s := (splitter{text: []byte(text)}); s.next(); {
		words = append(words, string(s.word))
	}
	return words
}

// add adds a term, unless q has it or is full.
func (q *Query) add(words []string, required bool) {
	if len(words) == 0 || len(q.terms) > TermsMax {
		return
	}
	t := term{required: required}
	for _, word := range words {
		s := stem(word)
		if q.stems[s] == 0 {
			q.stems[s] = len(q.stems) + 1
		}
		q.filter.add(s)
		t.words = append(t.words, q.stems[s])
	}
	if i := slices.IndexFunc(q.terms, func(o term) bool { return slices.Equal(o.words, t.words) }); i >= 0 {
		q.terms[i].required = q.terms[i].required || required
		return
	}
	q.terms, q.longest = append(q.terms, t), max(q.longest, len(words))
}

// number returns the number of the stem of a word, 0 if no term has it.
func (q *Query) number(word []byte) int {
	if !q.filter.admits(word) {
		return 0
	}
	n, ok := q.known[string(word)]
	if !ok {
		if n = q.stems[stem(string(word))]; len(q.known) < stemsKept {
			q.known[string(word)] = n
		}
	}
	return n
}

// match calls found for each occurrence of a term, with its index and its bytes in text. It returns
// the number of words in text.
func (q *Query) match(text []byte, found func(term, from, to int)) (words int) {
	s, recent := &q.split, q.recent[:0]
	for s.text, s.to = text, 0; ; words++ {
		if skipped := s.skip(&q.filter); skipped > 0 {
			words, recent = words+skipped, recent[:0]
		}
		if !s.next() {
			break
		}
		n := q.number(s.word)
		if n == 0 {
			recent = recent[:0]
			continue
		}
		if len(recent) == 2*q.longest {
			recent = append(recent[:0], recent[q.longest:]...)
		}
		recent = append(recent, seenWord{n, s.from})
		for i := range q.terms {
			t := q.terms[i].words
			if at := len(recent) - len(t); at >= 0 && t[len(t)-1] == n &&
				slices.EqualFunc(recent[at:], t, func(w seenWord, n int) bool { return w.number == n }) {
				found(i, recent[at].from, s.to)
			}
		}
	}
	s.text, q.recent = nil, recent
	return words
}

// stopWords are too common in English to tell messages apart. The single letters are what is left
// of contractions.
var stopWords = func() map[string]bool {
	set := map[string]bool{}
	for word := range strings.FieldsSeq(`a about after again all also am an and any are as at be because been before being
		both but by can could d did didn do does doesn doing don for from had has have having he her here hers him his how
		i if in into is isn it its just ll m me my no nor not of on or our ours re s she should so some such t than that
		the their theirs them then there these they this those to too us ve very was wasn we were what when where which
		while who whom whose why will with would you your yours`) {
		set[word] = true
	}
	return set
}()
