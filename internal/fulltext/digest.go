package fulltext

import (
	"hash/maphash"
	"slices"
	"unicode/utf8"
)

// A digest saves a scan the splitting of a text into words. A Lexicon lists each distinct word of a
// context once, and a Digest has a message as indexes into that list. The matcher looks at each
// distinct word as it would in the text, so phrases, prefixes and languages need no rules of their own.

const (
	// digestMax is the longest text that gets a digest. It bounds the time of one Digester.Add.
	digestMax = 1 << 20
	// vocabularyMax bounds the words of a vocabulary. From half of it on, it accepts no further text.
	vocabularyMax = 1 << 14
	// wordsPerOffset is how many words of a long text share one of Digest.offsets.
	wordsPerOffset = 4
	// unsplit is the Digest.vocabulary of a text with too many different words, such as a table of ids.
	unsplit = -1
)

// Digest is one text and its words. It is immutable.
type Digest struct {
	text       []byte // valid UTF-8
	vocabulary int    // an index into the Lexicon
	words      []uint16
	offsets    []uint32 // where words begin; only above TextMax, for the excerpt
}

// Text returns the text, which must not be changed.
func (d *Digest) Text() []byte { return d.text }

// Bytes returns the memory that d refers to.
func (d *Digest) Bytes() int { return cap(d.text) + 2*cap(d.words) + 4*cap(d.offsets) }

// Lexicon has the words of the digests of one context. The zero value is empty.
type Lexicon []vocabulary

// Bytes returns the memory of l.
func (l Lexicon) Bytes() (bytes int) {
	for i := range l {
		bytes += cap(l[i].written) + 4*cap(l[i].ends) + 2*cap(l[i].starts)
	}
	return bytes
}

// vocabulary is a list of distinct words.
type vocabulary struct {
	written []byte // all words, as in their texts
	ends    []uint32
	starts  []wordStart
}

func (v *vocabulary) word(index int) []byte {
	if index == 0 {
		return v.written[:v.ends[0]]
	}
	return v.written[v.ends[index-1]:v.ends[index]]
}

func (v *vocabulary) clone() vocabulary {
	return vocabulary{written: slices.Clone(v.written), ends: slices.Clone(v.ends), starts: slices.Clone(v.starts)}
}

// Digester makes the digests of one context after the other. The zero value is ready for Begin.
type Digester struct {
	lexicon Lexicon // its last vocabulary grows, in the memory of room
	room    vocabulary
	slots   [2 * vocabularyMax]uint16 // a hash table of that vocabulary: the index of a word plus 1
	words   []uint16
	offsets []uint32
	split   splitter
}

// Begin starts to extend a copy of a lexicon. Words keep their indexes, so its digests stay valid.
// A vocabulary for each turn would be as slow to match as the text.
func (g *Digester) Begin(old Lexicon) {
	if len(old) == 0 {
		g.lexicon = nil
		g.open(vocabulary{})
		return
	}
	last := len(old) - 1
	g.lexicon = slices.Clone(old[:last])
	g.open(old[last])
}

// open adds a vocabulary that can grow, with the words of another one.
func (g *Digester) open(from vocabulary) {
	v := vocabulary{
		written: append(g.room.written[:0], from.written...),
		ends:    append(g.room.ends[:0], from.ends...),
		starts:  append(g.room.starts[:0], from.starts...),
	}
	clear(g.slots[:])
	for i := range v.ends {
		*g.slot(&v, v.word(i)) = uint16(i + 1)
	}
	g.lexicon = append(g.lexicon, v)
}

// slot returns the slot that has a word, or else the free one for it. Half of the slots are always free.
func (g *Digester) slot(v *vocabulary, written []byte) *uint16 {
	for at := maphash.Bytes(classSeed, written); ; at++ {
		slot := &g.slots[at%uint64(len(g.slots))]
		if *slot == 0 || string(v.word(int(*slot)-1)) == string(written) {
			return slot
		}
	}
}

// Lexicon returns the words so far. It is valid until the next Add.
func (g *Digester) Lexicon() Lexicon { return g.lexicon }

// End returns the lexicon, which is then immutable.
func (g *Digester) End() Lexicon {
	last := &g.lexicon[len(g.lexicon)-1]
	g.room = *last
	*last = last.clone()
	return g.lexicon
}

// Add returns the digest of a text. ok is false if the text is too long, or not UTF-8.
func (g *Digester) Add(text []byte) (d Digest, ok bool) {
	if len(text) > digestMax || !utf8.Valid(text) {
		return Digest{}, false
	}
	if len(g.lexicon[len(g.lexicon)-1].ends) > vocabularyMax/2 {
		g.End()
		g.open(vocabulary{})
	}
	d = Digest{text: append([]byte(nil), text...), vocabulary: unsplit}
	if g.splitWords(text) {
		d.vocabulary = len(g.lexicon) - 1
		d.words = append(d.words, g.words...)
		d.offsets = append(d.offsets, g.offsets...)
	}
	return d, true
}

// splitWords fills g.words and g.offsets. It returns false if the vocabulary gets full.
func (g *Digester) splitWords(text []byte) bool {
	v, s := &g.lexicon[len(g.lexicon)-1], &g.split
	g.words, g.offsets = g.words[:0], g.offsets[:0]
	s.text, s.to = text, 0
	for s.next() {
		written := text[s.from:s.to]
		slot := g.slot(v, written)
		if *slot == 0 {
			if len(v.ends) == vocabularyMax {
				return false
			}
			v.written = append(v.written, written...)
			v.ends = append(v.ends, uint32(len(v.written)))
			v.starts = append(v.starts, startOf(s.word))
			*slot = uint16(len(v.ends))
		}
		if len(text) > TextMax && len(g.words)%wordsPerOffset == 0 {
			g.offsets = append(g.offsets, uint32(s.from))
		}
		g.words = append(g.words, *slot-1)
	}
	return true
}
