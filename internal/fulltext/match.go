package fulltext

import "unicode/utf8"

// stemsKept bounds the words whose stems a matcher remembers.
const stemsKept = 1 << 16

// matcher finds the terms of a query in texts of one language. It gives each stem of the query a
// number, from 1.
//
// Two words match if their English stems are equal, or their stems in their own language. So a
// language only adds matches: English words in a German text are still found, and so are words that
// were typed without their accents.
type matcher struct {
	latin   *stemmer       // for words in the Latin script; nil: English only
	english map[string]int // numbers by English stem
	native  map[string]int // numbers by the stem in the word's own language
	known   map[string]int // numbers of the words of texts, 0 for none
	filter  stemFilter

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
type seenWord struct{ number, from int }

func newMatcher(terms []Term, latin *stemmer) *matcher {
	m := &matcher{latin: latin, english: map[string]int{}, native: map[string]int{}, known: map[string]int{}}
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

// addWord returns the number of a word of the query, and makes its stems known.
func (m *matcher) addWord(w Word) int {
	english, native := stem(w.Folded), m.nativeStem(w)
	number := m.lookUp(english, native)
	if number == 0 {
		m.endings = append(m.endings, &phraseNode{})
		number = len(m.endings)
	}
	m.english[english] = number
	m.filter.add(english)
	if native == "" {
		return number
	}
	if m.native[native] == 0 {
		m.native[native] = number
	}
	if stemmerOf(w.Folded, m.latin).prefixes {
		m.filter.addScript(w.Folded[0])
	} else {
		m.filter.addInitial(w.Folded[0])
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

// number returns the number of the current word of s, 0 if no term has it.
func (m *matcher) number(s *splitter) int {
	if !m.filter.admits(s.word) {
		return 0
	}
	// Words that fold alike may still have different stems in their own language.
	key := s.word
	if written := s.written(); written != nil && (m.latin != nil || s.word[0] >= utf8.RuneSelf) {
		key = written
	}
	number, ok := m.known[string(key)]
	if ok {
		return number
	}
	w := s.current()
	number = m.lookUp(stem(w.Folded), m.nativeStem(w))
	if len(m.known) < stemsKept {
		m.known[string(key)] = number
	}
	return number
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
		n := m.number(s)
		if n == 0 {
			recent = recent[:0]
			continue
		}
		if len(recent) == 2*m.longest {
			recent = append(recent[:0], recent[m.longest:]...)
		}
		recent = append(recent, seenWord{n, s.from})
		node := m.endings[n-1]
		for at := len(recent) - 1; node != nil; at-- {
			for _, term := range node.terms {
				found(term, recent[at].from, s.to)
			}
			if at == 0 {
				break
			}
			node = node.before[recent[at-1].number]
		}
	}
	s.text, m.recent = nil, recent
	return words
}
