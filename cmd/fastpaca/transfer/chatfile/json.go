package chatfile

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
)

// formatList is the format whose records are messages.
const formatList = "a list of messages in JSON"

// readJSON reads a file of JSON records, each a conversation, a message, or an entry of an agent's
// session. head is the beginning of in.
func (r *reader) readJSON(in *bufio.Reader, head []byte) error {
	s := &splitter{in: in, line: 1}
	hasSidechains := mentionsSidechains(head)
	var session sessionReader
	for first := true; ; first = false {
		rec, err := s.next()
		if first {
			session = r.sessionReader(rec.value.object(), hasSidechains)
		}
		switch {
		case err == io.EOF && session != nil && r.problems == 0:
			return session.finish()
		case err == io.EOF:
			return nil
		case err != nil:
			return err
		case rec.err != nil:
			err = r.problem(rec.at, rec.err)
		case session != nil:
			err = session.add(rec.at, rec.value.object())
		case first && rec.value.is('{') && !r.known(rec.value.object()):
			return rec.at.Wrap(fmt.Errorf(`%w: the first record has neither "messages" nor "role"; %s`, ErrUnknown, columnAdvice))
		default:
			err = r.record(rec)
		}
		if err != nil {
			return err
		}
	}
}

// sessionReader reads the file in which a coding agent logs its sessions.
type sessionReader interface {
	add(at Position, entry object) error
	finish() error
}

// sessionReader returns the reader for a file that begins with first, or nil if it is no such log.
func (r *reader) sessionReader(first object, hasSidechains bool) sessionReader {
	switch {
	case isCodex(first):
		r.format("a Codex session")
		return &codexReader{reader: r}
	case isClaudeCode(first, hasSidechains):
		r.format("a Claude Code session")
		return &claudeCodeReader{reader: r, byID: map[string]*claudeCodeSession{}}
	}
	return nil
}

// known reports whether o looks like a conversation or a message.
func (r *reader) known(o object) bool {
	return isConversation(o) || r.isMessage(o) || o.index("messages") >= 0
}

func isConversation(o object) bool {
	return o.get("mapping").is('{') || o.index("chat_messages") >= 0 || listName(unwrapped(o)) != ""
}

// record handles one record that is valid JSON.
func (r *reader) record(rec record) error {
	o := rec.value.object()
	d := &draft{Conversation: Conversation{At: rec.at}}
	var err error
	switch {
	case rec.value.is('['):
		r.format("a JSON array of conversations")
		return r.conversation(rec.at, object{{"messages", rec.value}})
	case !rec.value.is('{'):
		err = errNoObject
	case o.get("mapping").is('{'):
		r.format("a ChatGPT export")
		err = r.chatGPT(d, o)
	case o.index("chat_messages") >= 0:
		r.format("a Claude export")
		err = r.claude(d, o)
	case isConversation(o):
		return r.conversation(rec.at, unwrapped(o))
	case r.summary.Format != "" && r.summary.Format != formatList, o.index("messages") >= 0 && !r.isMessage(o):
		err = errors.New(`it has no array "messages"`)
	default:
		r.format(formatList)
		return r.row(rec.at, rec.array, o, fromJSON)
	}
	if err != nil {
		return r.problem(rec.at, err)
	}
	return d.emit(r.h)
}

func (r *reader) format(name string) { r.summary.Format = cmp.Or(r.summary.Format, name) }
