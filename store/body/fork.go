package body

import (
	"bytes"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Fork is the body of POST fork. It shares no memory with the request.
type Fork struct {
	ID string // of the new context
	// The newest message that is copied: its id, or its seq. Without them all are.
	Through    string
	ThroughSeq uint64
	Metadata   []byte // a JSON object in place of the source's; nil: that one
	Merge      []byte // a JSON object that is merged into the metadata
}

// ParseFork parses the body of POST fork.
func (p *Parser) ParseFork(body []byte) (f Fork, _ error) {
	p.begin(body)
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
				f.Metadata = bytes.Clone(v)
			} else {
				f.Merge = bytes.Clone(v)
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
	return f, p.preferSyntax(err)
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
