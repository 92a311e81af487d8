package body

import (
	"bytes"
	"strconv"
	"unicode/utf16"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

const (
	defaultDraftMs = 30_000
	// DraftMaxMs bounds the time that a draft waits for its writer. A tool may run that long.
	DraftMaxMs = 3_600_000
)

// Draft is the body of POST drafts/{key}. Data is valid until the parser's next use.
type Draft struct {
	Offset uint64
	TTLMs  uint64
	Chunks bool   // Data is chunks, each on a line of its own; else text
	Data   []byte // nil: the writer only says that it is alive
	// Programs that count in UTF-16, such as those in JavaScript, may cut a character in two. Low
	// is the second half of one that the text begins with, and High the first half of one that it
	// ends with. Neither is in Data.
	Low, High rune
}

// ParseDraft parses the body of POST drafts/{key}.
func (p *Parser) ParseDraft(body []byte) (d Draft, _ error) {
	p.begin(body)
	d.TTLMs = defaultDraftMs
	seen, err := p.members(InvalidDraft, func(name member, m *jsonscan.Members) *Error {
		switch name {
		case memberOffset:
			return p.integer(m, name, InvalidDraft, 0, MaxInteger, &d.Offset)
		case memberTTL:
			return p.integer(m, name, InvalidDraft, 1, DraftMaxMs, &d.TTLMs)
		case memberText:
			v := m.Value()
			if v != nil && v[0] != '"' {
				return refuse(InvalidDraft, `field "text" must be a string`)
			}
			if v != nil {
				d.text(p, v)
			}
		case memberChunks:
			return p.chunks(m, &d)
		}
		return nil
	})
	if err == nil && seen.has(memberText) && seen.has(memberChunks) {
		err = refuse(InvalidDraft, `send either "text" or "chunks"`)
	}
	return d, p.preferSyntax(err)
}

// text reads a raw string.
func (d *Draft) text(p *Parser, raw []byte) {
	const lost = "\uFFFD" // what unescape makes of half a character
	d.Data = p.unescape(raw)
	if d.Data == nil {
		d.Data = []byte{}
	}
	if bytes.HasPrefix(d.Data, []byte(lost)) {
		if r, ok := surrogate(raw[1:]); ok && r >= 0xdc00 {
			d.Low, d.Data = r, d.Data[len(lost):]
		}
	}
	if bytes.HasSuffix(d.Data, []byte(lost)) && len(raw) > 7 {
		if r, ok := surrogate(raw[len(raw)-7:]); ok && r < 0xdc00 {
			d.High, d.Data = r, d.Data[:len(d.Data)-len(lost)]
		}
	}
}

// surrogate reads \uD800 to \uDFFF at the start of s.
func surrogate(s []byte) (r rune, ok bool) {
	if len(s) < 6 || s[0] != '\\' || s[1] != 'u' {
		return 0, false
	}
	n, err := strconv.ParseUint(string(s[2:6]), 16, 16)
	return rune(n), err == nil && utf16.IsSurrogate(rune(n))
}

// chunks reads the list of objects that m stands at.
func (p *Parser) chunks(m *jsonscan.Members, d *Draft) *Error {
	if m.Kind() != '[' {
		if m.Value() == nil {
			return nil
		}
		return refuse(InvalidDraft, `field "chunks" must be a list`)
	}
	d.Chunks, p.text = true, p.text[:0]
	list := m.Array()
	for i := 0; list.Next(); i++ {
		v := list.Value()
		if v != nil && v[0] != '{' {
			return refuse(InvalidDraft, `field "chunks[`+strconv.Itoa(i)+`]" must be an object`)
		}
		at := len(p.text)
		p.text = append(p.text, v...)
		for i, c := range p.text[at:] {
			if c == '\n' || c == '\r' { // between members: strings have them escaped
				p.text[at+i] = ' '
			}
		}
		p.text = append(p.text, '\n')
	}
	m.LeaveArray(&list)
	d.Data = p.text
	return nil
}
