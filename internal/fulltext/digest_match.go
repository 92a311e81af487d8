package fulltext

// wordNumbers has matcher.numbers for the words of one vocabulary.
type wordNumbers struct {
	byWord []uint16 // an index into lists plus 1; 0: no term has the word
	lists  [][]int
}

// extend adds the words of v that n lacks. A vocabulary grows while its digests are made.
func (n *wordNumbers) extend(m *matcher, v *vocabulary) {
	known := len(n.byWord)
	n.byWord = append(n.byWord, make([]uint16, len(v.starts)-known)...)
	s := &m.split
	for i := known; i < len(v.starts); i++ {
		if !m.filter.admitsStart(v.starts[i]) {
			continue
		}
		s.text, s.to = v.word(i), 0
		s.next()
		if numbers := m.numbers(s); len(numbers) > 0 {
			n.lists = append(n.lists, numbers)
			n.byWord[i] = uint16(len(n.lists))
		}
	}
}

// next returns the position of the next of words that some term has, or len(words). Most of a scan
// is spent here, and inlined its loop would not keep its variables in registers.
//
//go:noinline
func (n *wordNumbers) next(words []uint16, from int) int {
	byWord := n.byWord
	for i, word := range words[from:] {
		if byWord[word] != 0 {
			return from + i
		}
	}
	return len(words)
}

// source is the text of a message.
type source struct {
	text    []byte
	lasting bool         // text is from a digest: it never changes, and is valid UTF-8 unless it is long
	digest  *Digest      // nil: text has to be split
	numbers *wordNumbers // of the digest's vocabulary
}

// matchSource is match. For a digest, found gets the positions of the first and last word instead of bytes.
func (m *matcher) matchSource(src source, found func(term, from, to int)) int {
	if src.digest == nil {
		return m.match(src.text, found)
	}
	words, n, recent := src.digest.words, src.numbers, m.recent[:0]
	for i := n.next(words, 0); i < len(words); i = n.next(words, i+1) {
		if len(recent) > 0 && recent[len(recent)-1].from != i-1 {
			recent = recent[:0] // another word stands between, so no phrase goes on
		}
		recent = m.see(recent, seenWord{n.lists[n.byWord[words[i]]-1], i}, i, found)
	}
	m.recent = recent
	return len(words)
}

// matchBytes is match for a source with more than TextMax bytes.
func (m *matcher) matchBytes(src source, found func(term, from, to int)) {
	if src.digest == nil {
		m.match(src.text, found)
		return
	}
	m.matchSource(src, func(term, first, last int) {
		s := &m.split
		s.text, s.to = src.text, int(src.digest.offsets[first/wordsPerOffset])
		for range first%wordsPerOffset + 1 {
			s.next()
		}
		from := s.from
		for range last - first {
			s.next()
		}
		found(term, from, s.to)
	})
}

// AddDigest is Add for a text that has a digest. lexicon is that of the current context. Long
// candidates have no Text until Finish.
func (s *Scan) AddDigest(d Doc, digest *Digest, lexicon Lexicon) *Doc {
	if digest.vocabulary == unsplit {
		return s.add(d, source{text: digest.text, lasting: true})
	}
	for len(s.numbers) < len(lexicon) {
		s.numbers = append(s.numbers, new(wordNumbers))
	}
	numbers := s.numbers[digest.vocabulary]
	numbers.extend(s.matcher, &lexicon[digest.vocabulary])
	return s.add(d, source{text: digest.text, lasting: true, digest: digest, numbers: numbers})
}

// candidateKey identifies a candidate, which each Prune moves.
type candidateKey struct {
	result *Result
	number int
}

// Finish makes the excerpts of the long candidates of AddDigest. It follows the last Prune, which
// spares most of them that work.
func (s *Scan) Finish() {
	for _, r := range s.Results {
		for i := range r.Candidates {
			d := &r.Candidates[i]
			if d.Text != "" {
				continue
			}
			if src, ok := s.uncut[candidateKey{r, d.Number}]; ok {
				d.Text = s.q.excerpt(src, r.Language, TextMax)
			}
		}
	}
	clear(s.uncut)
}
