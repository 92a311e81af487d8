package transfer

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/shard/state"
)

// resumePoint is where an export that was interrupted goes on. The zero value is the beginning.
type resumePoint struct {
	size     int64         // of the lines that are whole
	cursor   string        // the last one in the file
	seen     seenIDs       // contexts of the file that the list may show again
	tail     *contextEntry // the last context, if no cursor follows it
	tailAt   int64         // where its line begins
	open     *contextEntry // the same, if it is not complete
	openSeq  uint64        // its last message in the file
	last     []byte        // that message
	contexts uint64        // complete ones in the whole file
	messages uint64
	ended    bool
}

// reopened is 1 if the file ends within a context, and 0 otherwise.
func (p *resumePoint) reopened() uint64 {
	if p.open != nil {
		return 1
	}
	return 0
}

// seenIDs keeps an id from being exported twice: after a resumption, or when it is purged and
// reused during the export. The list goes through the shards in order, so only the ids of the
// current shard have to be kept.
type seenIDs [state.Shards]map[string]struct{}

// add reports whether id is new.
func (s *seenIDs) add(id string) bool {
	shard := state.Of([]byte(id))
	if s[shard] == nil {
		s[shard] = map[string]struct{}{}
	}
	_, seen := s[shard][id]
	s[shard][id] = struct{}{}
	return !seen
}

// forgetBefore forgets the shards before that of id.
func (s *seenIDs) forgetBefore(id string) { clear(s[:state.Of([]byte(id))]) }

// readHeader reads the first line of an export of the contexts want. An empty file, or one with not
// even a whole first line of an export, has not begun.
func readHeader(lines *lineReader, want selection) (begun bool, _ error) {
	header, err := lines.header()
	switch {
	case errors.Is(err, io.EOF):
		return false, nil
	case errors.Is(err, io.ErrUnexpectedEOF):
		if lines.fragment([]byte(`{"type":"` + exportType + `"`)) {
			return false, nil
		}
		return false, errNoExport
	case err != nil:
		return false, err
	}
	have := selection{header.Only, header.Metadata}
	if !have.equal(want) {
		return false, fmt.Errorf("it is an export of %s, not of %s; use the same arguments as before, or another file", have, want)
	}
	return true, nil
}

// readExport finds out where the export in r ends. want is what is asked for now, which must be
// what was asked for then.
func readExport(r io.Reader, want selection) (p resumePoint, err error) {
	lines := newLineReader(r)
	if begun, err := readHeader(lines, want); !begun {
		return p, err
	}
	p.size = lines.offset
	var message []byte // the line of the last message
	for {
		b, err := lines.next()
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			if message == nil {
				return p, nil
			}
			return p, p.closeMessage(lines, message)
		}
		switch {
		case err != nil:
			return p, err
		case p.ended:
			return p, lines.wrong(errors.New("it comes after the end record"))
		}
		if bytes.HasPrefix(b, []byte(messagePrefix)) {
			if p.open == nil {
				return p, lines.wrong(errors.New("its context has more messages than it declares"))
			}
			message = append(message[:0], b...)
			p.openSeq++
			p.messages++
			if p.openSeq == p.open.LastSeq {
				p.finish()
			}
		} else if err := p.line(b); err != nil {
			return p, lines.wrong(err)
		} else {
			message = nil
		}
		p.size = lines.offset
	}
}

// line takes in a line that is no message.
func (p *resumePoint) line(b []byte) error {
	l, err := parseLine(b)
	if err != nil {
		return err
	}
	if p.open != nil {
		return fmt.Errorf("context %q has %d messages, but %d precede this line", p.open.ID, p.open.LastSeq, p.openSeq)
	}
	switch l.Type {
	case "context":
		if p.open, err = parseContext(l.Context); err != nil {
			return err
		}
		p.openSeq, p.tail, p.tailAt = 0, p.open, p.size
		p.seen.add(p.open.ID)
		if p.open.LastSeq == 0 {
			p.finish()
		}
	case "cursor":
		if p.tail != nil {
			p.seen.forgetBefore(p.tail.ID)
		}
		p.cursor, p.tail = l.Cursor, nil
	case "end":
		p.ended = true
	}
	return nil
}

// finish makes the open context a complete one.
func (p *resumePoint) finish() {
	p.contexts++
	p.open = nil
}

// closeMessage looks closely at the last line, which is a message: the others were only counted.
func (p *resumePoint) closeMessage(lines *lineReader, b []byte) error {
	l, err := parseLine(b)
	if err != nil {
		return lines.wrong(err)
	}
	seq, err := seqOf(l.Message)
	if err == nil && (seq != p.openSeq || l.ContextID != p.tail.ID) {
		err = fmt.Errorf("it is message %d of %q, where message %d of %q belongs; the file is corrupt", seq, l.ContextID, p.openSeq, p.tail.ID)
	}
	if err != nil {
		return lines.wrong(err)
	}
	p.last = l.Message
	return nil
}

// verify checks that the node has the last context of the file, so that two stores are never mixed.
// If a purge explains a difference, the context is dropped from the file.
func (p *resumePoint) verify(ctx context.Context, api *transferAPI) error {
	if p.tail == nil {
		return nil // after a cursor, or at the beginning
	}
	differs := p.compareTail(ctx, api)
	gone := errors.Is(differs, client.ErrNotFound)
	if !gone && !errors.Is(differs, errOtherStore) {
		return differs
	}
	_, err := api.send(ctx, "GET", contextPath(p.tail.ID)+"/erasure", nil)
	switch {
	case err == nil:
		p.dropTail()
		return nil
	case !isStatus(err, http.StatusNotFound):
		return err
	case gone: // purged too long ago for a receipt, or never in this store
		return errStartOver
	}
	return differs
}

var errOtherStore = errors.New("it belongs to another store")

func (p *resumePoint) compareTail(ctx context.Context, api *transferAPI) error {
	now, err := api.context(ctx, p.tail.ID)
	if err != nil {
		return fmt.Errorf("its last context, %q: %w", p.tail.ID, err)
	}
	if now.LastSeq < p.tail.LastSeq || now.CreatedAt != p.tail.CreatedAt {
		return fmt.Errorf("its last context, %q, differs on the node; %w", p.tail.ID, errOtherStore)
	}
	if p.last == nil {
		return nil
	}
	messages, err := api.messages(ctx, p.tail.ID, p.openSeq, 1)
	switch {
	case isStatus(err, http.StatusGone): // the file has a placeholder, or the last copy
		return nil
	case err != nil:
		return fmt.Errorf("its last message, %d of %q: %w", p.openSeq, p.tail.ID, err)
	case !bytes.Equal(messages[0], p.last):
		return fmt.Errorf("its last message, %d of %q, differs on the node; %w", p.openSeq, p.tail.ID, errOtherStore)
	}
	return nil
}

// dropTail moves p back to before the last context.
func (p *resumePoint) dropTail() {
	p.contexts -= 1 - p.reopened()
	p.messages -= p.openSeq
	delete(p.seen[state.Of([]byte(p.tail.ID))], p.tail.ID)
	p.size, p.tail, p.open, p.openSeq = p.tailAt, nil, nil, 0
}
