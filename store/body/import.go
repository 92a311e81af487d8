package body

import "fmt"

// importedMember reads the seq or the time of an imported message. v is the member's raw value.
func (p *Parser) importedMember(name member, v []byte, at place, msg *entry) *Error {
	if name == memberSeq {
		return p.importedSeq(v, at)
	}
	if v[0] == '"' {
		if ms, ok := ParseTime(string(p.unescape(v))); ok {
			msg.insertedMs = ms
			return nil
		}
	}
	return at.refuse("inserted_at",
		`must be a time in RFC 3339, from 1970 to 9999, such as "2025-01-24T12:00:15.120Z"`)
}

// importedSeq checks that the messages of one import are consecutive.
func (p *Parser) importedSeq(v []byte, at place) *Error {
	n, ok := ParseInteger(v, MaxInteger)
	if !ok || n == 0 {
		return at.refuse("seq", "must be an integer from 1 to 9007199254740991")
	}
	if len(p.messages) == 0 {
		p.firstSeq = n
	} else if want := p.firstSeq + uint64(len(p.messages)); n != want {
		return at.refuse("seq", fmt.Sprintf(
			"is %d but %d is expected; the messages of one import must be consecutive", n, want))
	}
	return nil
}

// checkImported checks that an imported message brought its own seq and time.
func (s seen) checkImported(at place, withoutSeq bool) *Error {
	for _, name := range [...]member{memberSeq, memberInsertedAt} {
		if !s.has(name) && (name != memberSeq || !withoutSeq) {
			return at.refuse(name.String(), "is missing; an imported message must have it")
		}
	}
	return nil
}

// addedByServer says whether the metadata of an imported message was put there by the server that
// exported it, because the client had sent none. That server writes token_count behind all members
// that the client sent, and its own empty metadata behind token_count.
func addedByServer(raw []byte, before seen) bool {
	return before.has(memberTokenCount) && string(raw) == "{}"
}

// isErased says whether the message in p.read is imported and all that was left of a purged one
// (state.AppendErased). It may have any role, and no provider would take it.
func (p *Parser) isErased(msg *entry, seen seen) bool {
	empty := len(p.read.Parts) == 0 || p.read.Content.To-p.read.Content.From == len(`""`)
	return p.importing && seen.has(memberErased) && msg.role.to != 0 && empty
}
