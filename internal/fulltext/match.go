package fulltext

import (
	"strings"
	"unicode/utf8"
)

// stemsKept bounds the words whose stems a matcher remembers.
const stemsKept = 1 << 16

// matcher finds the terms of a query in texts of one language. It gives each stem and each prefix
// of the query a number, from 1. A word of a text has the number of its stem, and those of its prefixes.
//
// Two words match if their English stems are equal, or their stems in their own language. So a
// language only adds matches: English words in a German text are still found, and so are words that
// were typed without their accents.
type matcher struct {
	latin    *stemmer       // for words in the Latin script; nil: English only
	english  map[string]int // numbers by English stem
	native   map[string]int // numbers by the stem in the word's own language
	prefixes []prefixWord
	known    map[string][]int // numbers of the words of texts
	filter   stemFilter
	classes  classSet // of the keys of english

	endings []*phraseNode // by the number of a term's last word, less 1
	longest int           // words of the longest term
	split   splitter
	recent  []seenWord
}

// phraseNode is a node of a trie that holds the terms backwards, so that the cost of a word does
// not grow with the number of terms.
type phraseNode struct {
	terms  []int               // that start with this word
	before map[int]*phraseNode // by the number of the previous word
}

// seenWord is a word of a text that some term has.
type seenWord struct {
	numbers []int
	from    int
}

// prefixWord is a word* of the query.
type prefixWord struct {
	folded string
	number int
	stem   int // the number of the word without its star, which finds nothing that the prefix does not
}

func newMatcher(terms []Term, latin *stemmer) *matcher {
	m := &matcher{latin: latin, english: map[string]int{}, native: map[string]int{}, known: map[string][]int{}}
	for i, t := range terms {
		last := len(t.Words) - 1
		number := m.addWord(t.Words[last])
		node := m.endings[number-1]
		for k := last - 1; k >= 0; k-- {
			node = node.extend(m.addWord(t.Words[k]))
		}
		node.terms = append(node.terms, i)
		m.longest = max(m.longest, len(t.Words))
	}
	return m
}

// extend returns the node for the previous word of a phrase, and creates it if necessary.
func (n *phraseNode) extend(number int) *phraseNode {
	if n.before == nil {
		n.before = map[int]*phraseNode{}
	}
	if n.before[number] == nil {
		n.before[number] = &phraseNode{}
	}
	return n.before[number]
}

// addWord returns the number of a word of the query.
func (m *matcher) addWord(w Word) int {
	number := m.addStems(w)
	if !w.prefix {
		return number
	}
	for _, p := range m.prefixes {
		if p.folded == w.Folded && p.stem == number {
			return p.number
		}
	}
	m.endings = append(m.endings, &phraseNode{})
	m.prefixes = append(m.prefixes, prefixWord{folded: w.Folded, number: len(m.endings), stem: number})
	m.filter.addPrefix(w.Folded)
	return len(m.endings)
}

// addStems makes the stems of a word of the query known, and returns their number.
func (m *matcher) addStems(w Word) int {
	english, native := stem(w.Folded), m.nativeStem(w)
	number := m.lookUp(english, native)
	if number == 0 {
		m.endings = append(m.endings, &phraseNode{})
		number = len(m.endings)
	}
	m.english[english] = number
	m.filter.add(english)
	m.classes.add(classOfStem(english))
	if native == "" {
		return number
	}
	if m.native[native] == 0 {
		m.native[native] = number
	}
	if stemmerOf(w.Folded, m.latin).prefixes {
		m.filter.addScript(w.Folded[0])
	} else {
		m.filter.addPrefix(w.Folded[:1])
	}
	return number
}

// nativeStem returns the stem of a word in its own language, "" if it has none.
func (m *matcher) nativeStem(w Word) string {
	s := stemmerOf(w.Folded, m.latin)
	if s == nil || w.Written == "" {
		return ""
	}
	return s.stem(w.Written)
}

// lookUp returns the number for the stems of a word, 0 if the query has neither.
func (m *matcher) lookUp(english, native string) int {
	if number := m.english[english]; number != 0 {
		return number
	}
	return m.native[native]
}

// numbers returns the numbers of the current word of s, none if no term has it.
func (m *matcher) numbers(s *splitter) []int {
	if !m.filter.admits(s.word) {
		return nil
	}
	onlyEnglishStems := len(m.native) == 0 && len(m.prefixes) == 0
	if onlyEnglishStems && !m.classes.has(classOfWord(s.word)) {
		return nil
	}
	// Words that fold alike may still have different stems in their own language.
	key := s.word
	if written := s.written(); written != nil && (m.latin != nil || s.word[0] >= utf8.RuneSelf) {
		key = written
	}
	numbers, ok := m.known[string(key)]
	if ok {
		return numbers
	}
	w := s.current()
	number := m.lookUp(stem(w.Folded), m.nativeStem(w))
	if number != 0 {
		numbers = append(numbers, number)
	}
	for _, p := range m.prefixes {
		if p.stem == number || strings.HasPrefix(w.Folded, p.folded) {
			numbers = append(numbers, p.number)
		}
	}
	if len(m.known) < stemsKept {
		m.known[string(key)] = numbers
	}
	return numbers
}

// match calls found for each occurrence of a term, with its index and its bytes in text, in the
// order of their ends. It returns the number of words in text.
func (m *matcher) match(text []byte, found func(term, from, to int)) (words int) {
	s, recent := &m.split, m.recent[:0]
	for s.text, s.to = text, 0; ; words++ {
		if skipped := s.skip(&m.filter); skipped > 0 {
			words, recent = words+skipped, recent[:0]
		}
		if !s.next() {
			break
		}
		numbers := m.numbers(s)
		if len(numbers) == 0 {
			recent = recent[:0]
			continue
		}
		recent = m.see(recent, seenWord{numbers, s.from}, s.to, found)
	}
	s.text, m.recent = nil, recent
	return words
}

// see appends a word that ends at to to the words right before it, and calls found for the terms that
// end with it.
func (m *matcher) see(recent []seenWord, word seenWord, to int, found func(term, from, to int)) []seenWord {
	if len(recent) == 2*m.longest {
		recent = append(recent[:0], recent[m.longest:]...)
	}
	recent = append(recent, word)
	for _, number := range word.numbers {
		m.endings[number-1].report(recent, to, found)
	}
	return recent
}

// report calls found for the terms that start at n, the node of the last of words, or at a word
// before it. They all end at the byte to.
func (n *phraseNode) report(words []seenWord, to int, found func(term, from, to int)) {
	last := len(words) - 1
	for _, term := range n.terms {
		found(term, words[last].from, to)
	}
	if last == 0 || n.before == nil {
		return
	}
	for _, number := range words[last-1].numbers {
		if before := n.before[number]; before != nil {
			before.report(words[:last], to, found)
		}
	}
}
