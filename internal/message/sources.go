package message

import (
	"slices"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// sourceClass names a list in which sources are numbered.
type sourceClass uint8

const (
	document sourceClass = iota
	searchResult
	webPage // cited by its address, which stands in title
	sourceClasses
)

// sourceUnit is what the positions within a source count.
type sourceUnit uint8

const (
	anyUnit sourceUnit = iota
	characters
	pages
	blocks
)

// source is a block that a citation may name. Its strings are empty where it has none.
type source struct {
	class         sourceClass
	unit          sourceUnit
	title, origin string // origin is the id of a file, or the address of a search result
	content       []byte // JSON: a string, or a list of text blocks; nil if the text is unknown

	// The decoded content, once a citation has needed it.
	runes   []rune
	texts   []string
	decoded bool
}

// citation is what a citation says about its source.
type citation struct {
	class         sourceClass
	unit          sourceUnit
	index, start  int // -1 for none
	title, origin string
	quote         string
}

// sources are those of a window so far.
type sources struct {
	all     [sourceClasses][]*source
	byTitle [sourceClasses]map[string][]int
}

const (
	// namesakesMax bounds the sources of one title that a citation is compared with.
	namesakesMax = 64
	// quoteProbe is how many bytes of a quotation are compared, and quoteSlack how many
	// characters it may be away from its position. Clients count characters in different ways.
	quoteProbe, quoteSlack = 64, 256
)

func (s *sources) add(one *source) {
	if s.byTitle[one.class] == nil {
		s.byTitle[one.class] = map[string][]int{}
	}
	titles := s.byTitle[one.class]
	titles[one.title] = append(titles[one.title], len(s.all[one.class]))
	s.all[one.class] = append(s.all[one.class], one)
}

// find returns the index of the source of a citation, -1 if the window lacks it. complete says that
// no earlier message is missing, so that the stated index counts even if nothing confirms it, as
// for a PDF without a title.
func (s *sources) find(c *citation, complete bool) int {
	all := s.all[c.class]
	stated := c.index >= 0 && c.index < len(all) && !all[c.index].contradicts(c)
	if stated && all[c.index].confirms(c) {
		return c.index
	}
	namesakes := s.byTitle[c.class][c.title]
	for _, i := range slices.Backward(namesakes[max(len(namesakes)-namesakesMax, 0):]) {
		if !all[i].contradicts(c) && all[i].confirms(c) {
			return i
		}
	}
	if stated && complete {
		return c.index
	}
	return -1
}

// contradicts reports whether the citation is certainly of another source.
func (s *source) contradicts(c *citation) bool {
	differ := func(a, b string) bool { return a != "" && b != "" && a != b }
	return differ(s.title, c.title) || differ(s.origin, c.origin)
}

// confirms reports whether the source has the quotation. Without a text, its name has to do.
func (s *source) confirms(c *citation) bool {
	if s.unit != anyUnit && c.unit != anyUnit && s.unit != c.unit {
		return false
	}
	quote := strings.TrimSpace(c.quote)
	quote = quote[:min(len(quote), quoteProbe)]
	if s.content == nil || quote == "" {
		return s.title != "" && s.title == c.title || s.origin != "" && s.origin == c.origin
	}
	s.decode()
	start := max(c.start, 0)
	if s.unit == characters {
		from := min(max(start-quoteSlack, 0), len(s.runes))
		to := min(start+quoteProbe+quoteSlack, len(s.runes))
		return strings.Contains(string(s.runes[from:to]), quote)
	}
	if start >= len(s.texts) {
		return false
	}
	first := s.texts[start] // the quotation may go on in the next block
	return strings.Contains(first[:min(len(first), quoteProbe+quoteSlack)], quote) || first != "" && strings.HasPrefix(quote, first)
}

func (s *source) decode() {
	switch {
	case s.decoded:
	case s.unit == characters:
		s.runes = []rune(plain(s.content))
	case s.content[0] == '"':
		s.texts = []string{strings.TrimSpace(plain(s.content))}
	default:
		for _, block := range jsonscan.List(s.content) {
			s.texts = append(s.texts, strings.TrimSpace(plain(text(block, "text"))))
		}
	}
	s.decoded = true
}
