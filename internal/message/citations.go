package message

import (
	"bytes"
	"slices"
	"strconv"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// A citation of Claude names its source by its position among all documents, or all search results,
// of the request. That was the position in the window which the model saw, so the log cannot tell
// it. A citation is therefore matched with the sources in the rendered window by what it says about
// them (sources.go), and is then kept, renumbered or removed. Its text stays in any case.

// citationSyntax is how a format writes citations and their sources.
type citationSyntax struct {
	// hint is in every message that has a citation.
	hint string
	// source reads a block. It returns the blocks inside it if it is no source.
	source func(block []byte) (s *source, inside []byte)
	// citations returns the list of a block, nil if it has none.
	citations func(block []byte) []byte
	// read reads an element of that list. ok is false if that refers to nothing in the request.
	read func(v []byte) (c citation, ok bool)
	// renumbered returns an element with another index.
	renumbered func(v, index []byte) []byte
	// withCitations returns a block with another list, which may be empty.
	withCitations func(block []byte, list [][]byte) []byte
}

// hasCitations reports whether a rendered message may have citations.
func (s *citationSyntax) hasCitations(role Role, json []byte) bool {
	return s != nil && role == RoleAssistant && bytes.Contains(json, []byte(s.hint))
}

// citer corrects the citations of one window while it is written.
type citer struct {
	*citationSyntax
	r *Renderer
	// scanned is the offset in the output up to which the sources are known.
	scanned int
	sources sources
	// basis is a hash of the first hashed stored messages. gaps says that a message of the
	// history is missing among them.
	basis   uint64
	hashed  int
	lastSeq uint64
	gaps    bool
}

// apply corrects the citations of out, the rendered message at dst[start:]. newest is the position
// of its last stored message.
func (c *citer) apply(dst []byte, start int, out *output, newest int) []byte {
	c.hashThrough(newest)
	if out.validFor == c.basis {
		return dst
	}
	for c.scanned < start {
		end, _ := jsonscan.Value(dst, c.scanned) // it is valid
		c.addSources(member(dst[c.scanned:end], "content"), 0)
		c.scanned = end + len(",")
	}
	message := bytes.Clone(dst[start:]) // sources refer to it
	content := member(message, "content")
	c.addSources(content, 0)

	var blocks [][]byte
	changed := false
	for i, block := range jsonscan.List(content) {
		corrected, removed := c.correct(block)
		if removed && c.r.options.Explain {
			c.r.omitted = append(c.r.omitted, Omission{Seq: c.lastSeq, Part: i, Type: "citation", Reason: Incomplete})
		}
		changed = changed || !bytes.Equal(corrected, block)
		if corrected != nil {
			blocks = append(blocks, corrected)
		}
	}
	if changed {
		dst = append(dst[:start], with(message, "content", jsonArray(blocks))...)
	} else {
		out.validFor = c.basis
	}
	c.scanned = len(dst) + len(",")
	return dst
}

// hashThrough adds the stored messages up to a position to c.basis.
func (c *citer) hashThrough(newest int) {
	const prime = 1099511628211 // that of FNV
	for ; c.hashed <= newest; c.hashed++ {
		c.basis = (c.basis^c.r.keys[c.hashed].hash)*prime | 1
		if seq := seqOf(c.r.messages[c.hashed]); seq > 0 {
			c.gaps = c.gaps || seq != c.lastSeq+1
			c.lastSeq = seq
		}
	}
}

// seqOf returns the seq of a stored message, 0 if it has none.
func seqOf(json []byte) (seq uint64) {
	if !hasSeq(json) {
		return 0
	}
	for _, digit := range json[len(`{"seq":`):] {
		if digit < '0' || digit > '9' {
			break
		}
		seq = seq*10 + uint64(digit-'0')
	}
	return seq
}

// sourceDepth is how deep sources stand: a document in a fetched page in a result.
const sourceDepth = 2

// addSources adds the sources in a block or a list of blocks.
func (c *citer) addSources(content []byte, depth int) {
	blocks := jsonscan.List(content)
	if len(content) > 0 && content[0] == '{' {
		blocks = [][]byte{content}
	}
	for _, block := range blocks {
		s, inside := c.source(block)
		if s != nil {
			c.sources.add(s)
		} else if depth < sourceDepth {
			c.addSources(inside, depth+1)
		}
	}
}

// correct returns a block with the citations that have a source, nil if nothing is left of it.
func (c *citer) correct(block []byte) (corrected []byte, removed bool) {
	stored := jsonscan.List(c.citations(block))
	var list [][]byte
	for _, v := range stored {
		cited, refers := c.read(v)
		if !refers {
			list = append(list, v)
			continue
		}
		switch index := c.sources.find(&cited, !c.gaps); {
		case index < 0:
			removed = true
		case index == cited.index || cited.class == webPage:
			list = append(list, v)
		default:
			list = append(list, c.renumbered(v, strconv.AppendInt(nil, int64(index), 10)))
		}
	}
	if slices.EqualFunc(stored, list, bytes.Equal) {
		return block, false
	}
	return c.withCitations(block, list), removed
}

// number returns a field that is a whole number, -1 if there is none.
func number(v []byte, names ...string) int {
	n, err := strconv.ParseUint(string(member(v, names...)), 10, 31)
	if err != nil {
		return -1
	}
	return int(n)
}

var anthropicCitations = &citationSyntax{
	hint: `_location"`,
	source: func(block []byte) (*source, []byte) {
		s := &source{title: plain(text(block, "title"))}
		switch plain(text(block, "type")) {
		case "document":
			from := member(block, "source")
			s.class, s.origin = document, plain(text(from, "file_id"))
			switch {
			case hasType(from, "text"):
				s.unit, s.content = characters, member(from, "data")
			case hasType(from, "content"):
				s.unit, s.content = blocks, member(from, "content")
			case hasType(from, "base64", "url"):
				s.unit = pages
			}
		case "search_result":
			s.class, s.origin, s.unit, s.content = searchResult, plain(text(block, "source")), blocks, member(block, "content")
		case "web_search_result":
			s = &source{class: webPage, title: plain(text(block, "url"))}
		default:
			return nil, member(block, "content")
		}
		return s, nil
	},
	citations: func(block []byte) []byte { return member(block, "citations") },
	read: func(v []byte) (citation, bool) {
		c := citation{
			class: document, index: number(v, "document_index", "search_result_index"),
			title: plain(text(v, "document_title", "title")), origin: plain(text(v, "file_id", "source")),
			quote: plain(text(v, "cited_text")), start: number(v, "start_char_index", "start_block_index"),
		}
		switch plain(text(v, "type")) {
		case "char_location":
			c.unit = characters
		case "page_location":
			c.unit = pages
		case "content_block_location":
			c.unit = blocks
		case "search_result_location":
			c.class, c.unit = searchResult, blocks
		case "web_search_result_location":
			return citation{class: webPage, index: -1, title: plain(text(v, "url"))}, true
		default:
			return c, false
		}
		return c, c.index >= 0
	},
	renumbered: func(v, index []byte) []byte {
		return with(with(v, "document_index", index), "search_result_index", index)
	},
	withCitations: func(block []byte, list [][]byte) []byte {
		if len(list) == 0 {
			return omit(block, "citations")
		}
		return with(block, "citations", jsonArray(list))
	},
}

// bedrockLocations are the kinds of a citation's "location" that have an index.
var bedrockLocations = []string{"documentChar", "documentPage", "documentChunk", "searchResultLocation"}

var bedrockCitations = &citationSyntax{
	hint: `"citationsContent"`,
	source: func(block []byte) (*source, []byte) {
		if v := member(block, "document"); v != nil {
			return &source{class: document, title: plain(text(v, "name"))}, nil
		}
		if v := member(block, "searchResult"); v != nil {
			return &source{
				class: searchResult, title: plain(text(v, "title")), origin: plain(text(v, "source")),
				unit: blocks, content: member(v, "content"),
			}, nil
		}
		return nil, member(member(block, "toolResult"), "content")
	},
	citations: func(block []byte) []byte { return member(member(block, "citationsContent"), "citations") },
	read: func(v []byte) (citation, bool) {
		at := member(member(v, "location"), bedrockLocations...)
		c := citation{class: document, index: number(at, "documentIndex", "searchResultIndex"), title: plain(text(v, "title"))}
		if member(at, "searchResultIndex") != nil {
			c.class, c.origin, c.start = searchResult, plain(text(v, "source")), number(at, "start")
			if quote := textOf(member(v, "sourceContent")); len(quote) > 0 {
				c.quote = plain(quote[0].Text)
			}
		}
		return c, at != nil
	},
	renumbered: func(v, index []byte) []byte {
		location := Lookup(v, Lookup(v, Span{0, len(v)}, "location"), bedrockLocations...)
		at := Lookup(v, location, "documentIndex", "searchResultIndex")
		if at.None() {
			return v
		}
		return slices.Concat(v[:at.From], index, v[at.To:])
	},
	withCitations: func(block []byte, list [][]byte) []byte {
		cited := member(block, "citationsContent")
		if len(list) > 0 {
			return with(block, "citationsContent", with(cited, "citations", jsonArray(list)))
		}
		if words := textOf(member(cited, "content")); len(words) > 0 {
			return jsonObject("text", words[0].Text)
		}
		return nil
	},
}
