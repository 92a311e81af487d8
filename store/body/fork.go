package body

import (
	"bytes"
	"slices"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Fork is the body of POST fork. It shares no memory with the request.
type Fork struct {
	ID string // of the new context
	// The newest message that is copied: its id, or its seq. Without them all are.
	Through    string
	ThroughSeq uint64
	Metadata   []byte // a JSON object that is merged into the source's, or nil
}

// ParseFork parses the body of POST fork.
func (p *Parser) ParseFork(body []byte) (f Fork, _ error) {
	p.begin(body)
	var metadata, merge []byte
	seen, err := p.members(InvalidContextConfig, func(name member, m *jsonscan.Members) *Error {
		switch name {
		case memberID:
			return p.name(m, name, &f.ID)
		case memberThrough:
			return p.name(m, name, &f.Through)
		case memberThroughSeq:
			return p.integer(m, name, InvalidContextConfig, 1, MaxInteger, &f.ThroughSeq)
		case memberMetadata, memberMergeMetadata:
			v := m.Value()
			if v != nil && v[0] != '{' {
				return refuse(InvalidMetadata, `field "`+name.String()+`" must be an object`)
			}
			if name == memberMetadata {
				metadata = v
			} else {
				merge = v
			}
		}
		return nil
	})
	switch {
	case err != nil:
	case !seen.has(memberID):
		err = refuse(InvalidContextConfig, `the body must have a field "id", the id of the new context`)
	case seen.has(memberThrough) && seen.has(memberThroughSeq):
		err = refuse(InvalidContextConfig, `send either "through", the id of the last message to copy, or "through_seq", its seq`)
	}
	if err == nil {
		f.Metadata = joinObjects(metadata, merge)
	}
	return f, p.preferSyntax(err)
}

// joinObjects returns a new object with the fields of a, and then those of b. Either may be nil.
func joinObjects(a, b []byte) []byte {
	switch {
	case jsonscan.IsEmpty(b):
		return bytes.Clone(a)
	case jsonscan.IsEmpty(a):
		return bytes.Clone(b)
	}
	return slices.Concat(a[:len(a)-1], []byte{','}, b[1:])
}

// name reads the string that m stands at, which may not be empty.
func (p *Parser) name(m *jsonscan.Members, name member, to *string) *Error {
	v := m.Value()
	if v == nil {
		return nil // malformed JSON: the end of the walk reports it
	}
	if v[0] != '"' || len(v) == 2 {
		return refuse(InvalidContextConfig, `field "`+name.String()+`" must be a non-empty string`)
	}
	*to = string(p.unescape(v))
	return nil
}
