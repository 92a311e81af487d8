package fulltext

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
	"unicode"
	"unicode/utf8"
)

const (
	// QueryMax bounds a query, in bytes.
	QueryMax = 1024
	// TermsMax bounds the distinct words and phrases of a query.
	TermsMax = 64
)

// Query is a parsed query. It remembers the words that it has seen, so only one goroutine may use
// it.
type Query struct {
	terms    []Term
	matchers map[*stemmer]*matcher // by the language of the texts, once it was needed
}

// Term is a word, or a phrase: words that must follow each other. Nodes exchange it as JSON.
type Term struct {
	Words  []Word  `json:"words"`
	Weight float64 `json:"weight"` // a factor of its score, at most 1
	// Previous says that the term is not from the question, but from the exchange before it.
	Previous bool `json:"previous,omitempty"`

	required bool // it was quoted
}

// NewQuery returns the query for terms of another one. Without terms it matches every text, and
// ranks the newest first.
func NewQuery(terms []Term) *Query {
	return &Query{terms: terms, matchers: map[*stemmer]*matcher{}}
}

// in returns the matcher for texts with a language setting, which may be empty.
func (q *Query) in(language string) *matcher {
	latin := latinStemmer(language)
	if q.matchers[latin] == nil {
		q.matchers[latin] = newMatcher(q.terms, latin)
	}
	return q.matchers[latin]
}

// Parse parses the query of a search. A message matches if it has every quoted phrase, and at least
// one term. word* also matches the words that begin so. The error says what to change.
func Parse(text string) (*Query, error) {
	if len(text) > QueryMax {
		return nil, fmt.Errorf("must have at most %d bytes", QueryMax)
	}
	if !utf8.ValidString(text) {
		return nil, errors.New("must be UTF-8")
	}
	parts := strings.Split(strings.NewReplacer("“", `"`, "”", `"`).Replace(text), `"`)
	p := newParser(QueryMax)
	for _, stopWords := range [...]bool{false, true} { // "the who" has nothing else
		for i, part := range parts {
			if quoted := i%2 == 1 && i < len(parts)-1; quoted {
				p.addRequired(splitWords(part))
			} else {
				p.addFree(part, stopWords)
			}
		}
		if len(p.terms) > TermsMax {
			return nil, fmt.Errorf("must have at most %d different words and phrases", TermsMax)
		}
		if len(p.terms) > 0 {
			return NewQuery(p.terms), nil
		}
	}
	return nil, errors.New("must have at least one word")
}

// WithoutPrefixes returns a text in which a star is punctuation like any other.
func WithoutPrefixes(text string) string { return strings.ReplaceAll(text, "*", "#") }

// HasPrefix reports whether q has a word*.
func (q *Query) HasPrefix() bool { return len(q.in("").prefixes) > 0 }

// parser collects the distinct terms of a query, in the order in which they first occur. The order
// depends on no language, because nodes identify a term by its index.
type parser struct {
	terms     []Term
	indexes   map[string]int // by the English stems of a term
	phraseMax int            // words of a term; further ones are dropped
}

func newParser(phraseMax int) *parser {
	return &parser{indexes: map[string]int{}, phraseMax: phraseMax}
}

// add returns the index of a term, and adds the term if it is new.
func (p *parser) add(words []Word) int {
	words = words[:min(len(words), p.phraseMax)]
	var key []byte
	for _, w := range words {
		if w.prefix {
			key = append(key, w.Folded+"*"...)
		} else {
			key = append(key, stem(w.Folded)...)
		}
		key = append(key, 0)
	}
	index, ok := p.indexes[string(key)]
	if !ok {
		index = len(p.terms)
		p.indexes[string(key)] = index
		p.terms = append(p.terms, Term{Words: words, Weight: 1})
	}
	return index
}

// addRequired adds a quoted phrase, unless it is empty.
func (p *parser) addRequired(words []Word) {
	if len(words) > 0 {
		index := p.add(words)
		p.terms[index].required = true
	}
}

// addFree adds the terms of text outside quotes, and returns the index for each occurrence.
func (p *parser) addFree(text string, withStopWords bool) (indexes []int) {
	for chunk := range strings.FieldsSeq(separateScripts(text, withStopWords)) {
		if !withStopWords && strings.ContainsAny(chunk, "'’") {
			chunk = clitics.ReplaceAllString(chunk, "$1$2")
		}
		words := splitWords(chunk)
		// An identifier is a phrase, or the "a" of A-19 would match everywhere.
		if len(words) > 1 && isIdentifier(chunk) {
			indexes = append(indexes, p.add(words))
			continue
		}
		for i, word := range words {
			switch {
			case !isUnspaced(word):
				// the* may become "thesis".
				if withStopWords || word.prefix || !stopWords[word.Folded] {
					indexes = append(indexes, p.add(words[i:i+1]))
				}
			case i+1 < len(words) && isUnspaced(words[i+1]):
				// These scripts are matched by bigrams.
				indexes = append(indexes, p.add(words[i:i+2]))
			case i == 0 || !isUnspaced(words[i-1]):
				indexes = append(indexes, p.add(words[i:i+1]))
			}
		}
	}
	return indexes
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

func isUnspaced(word Word) bool {
	r, _ := utf8.DecodeRuneInString(word.Folded)
	return unspaced(r) || isFlagLetter(r)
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
