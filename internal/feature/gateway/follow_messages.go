package gateway

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/feature"
	"github.com/fastpaca/context-store/internal/feature/gateway/record"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
)

// The copy of a message in another member of its family has another seq, but the same id and
// otherwise the same bytes, its time included. Only the record of a turn differs: it is renumbered.

// content is a hash of all but the seq and the record of a stored message.
type content [sha256.Size]byte

// loggedMessage identifies a stored message.
type loggedMessage struct {
	seq     uint64
	id      string // empty if it has none
	erased  bool
	content content
}

// UnmarshalJSON implements json.Unmarshaler.
func (m *loggedMessage) UnmarshalJSON(stored []byte) error {
	fields := jsonscan.ParseFields(stored)
	_, afterSeq, _ := bytes.Cut(record.Strip(stored), []byte{','})
	*m = loggedMessage{seq: fields.Number("seq"), id: fields.Text("id"), erased: fields.IsTrue("erased"), content: sha256.Sum256(afterSeq)}
	return nil
}

// logPage is the response to any read of messages.
type logPage struct {
	Message  *loggedMessage  `json:"message"`
	Messages []loggedMessage `json:"messages"`
	NextSeq  uint64          `json:"next_seq"`
	PrevSeq  uint64          `json:"prev_seq"`
	Edits    json.RawMessage `json:"edits"`
}

// read returns an empty page if the context or the message does not exist.
func (f *Forks) read(ctx context.Context, id, below string) (page logPage, err error) {
	err = f.store.Do(ctx, client.Request{Path: feature.ContextPath(id, below)}, &page)
	if isMissing(err) {
		err = nil
	}
	return page, err
}

// scan visits the log of a context, or with view set to "&view=live" its live view.
func (f *Forks) scan(ctx context.Context, id, view string, visit func(loggedMessage) error) error {
	for from := uint64(1); from > 0; {
		page, err := f.read(ctx, id, "/messages?limit=1000&from_seq="+strconv.FormatUint(from, 10)+view)
		if err != nil {
			return err
		}
		for _, m := range page.Messages {
			if err := visit(m); err != nil {
				return err
			}
		}
		from = page.NextSeq
	}
	return nil
}

const liveView = "&view=live"

func messagePath(id string) string { return "/messages/" + url.PathEscape(id) }

// readBySeq returns the message that a change names by its seq, or nil, and its context's edits.
func (f *Forks) readBySeq(ctx context.Context, c feature.Change) (*loggedMessage, *ring.Edits, error) {
	page, err := f.read(ctx, c.Context, "/messages?seq="+strconv.FormatUint(c.Seq, 10))
	if err != nil || page.Message == nil || page.Message.erased {
		return nil, nil, err
	}
	described, err := f.read(ctx, c.Context, "?edits=true")
	if err != nil || described.Edits == nil {
		return page.Message, nil, err
	}
	edits, err := state.ParseEdits(described.Edits)
	return page.Message, edits, err
}

// deleteCopies returns the action that deletes the copies of a message, or nil if it is not live.
func (f *Forks) deleteCopies(ctx context.Context, c feature.Change) (action, error) {
	if c.MessageID != "" {
		page, err := f.read(ctx, c.Context, messagePath(c.MessageID))
		if page.Message == nil {
			return nil, err
		}
		return f.request(http.MethodDelete, messagePath(c.MessageID)), nil
	}
	m, edits, err := f.readBySeq(ctx, c)
	if m == nil || err != nil {
		return nil, err
	}
	if _, live := edits.Place(m.seq); !live {
		return nil, nil
	}
	return f.onCopies(map[content]bool{m.content: true}, http.MethodDelete, "/messages?seq="), nil
}

// purgeCopies returns the action that purges the copies of a message, or nil if there is none.
func (f *Forks) purgeCopies(ctx context.Context, c feature.Change) (action, error) {
	if c.MessageID != "" {
		page, err := f.read(ctx, c.Context, messagePath(c.MessageID)+"?all=true&limit=1")
		if len(page.Messages) == 0 {
			return nil, err
		}
		return f.request(http.MethodPost, messagePath(c.MessageID)+"/purge"), nil
	}
	m, edits, err := f.readBySeq(ctx, c)
	if m == nil || err != nil {
		return nil, err
	}
	// A purge by seq also erases the versions that the message has replaced. A fork may have one.
	versions := map[content]bool{m.content: true}
	for before := m.seq; m.id != "" && before > 0; {
		page, err := f.read(ctx, c.Context, messagePath(m.id)+"?all=true&before_seq="+strconv.FormatUint(before, 10))
		if err != nil {
			return nil, err
		}
		for _, older := range page.Messages {
			if _, live := edits.Place(older.seq); !live {
				versions[older.content] = true
			}
		}
		before = page.PrevSeq
	}
	return f.onCopies(versions, http.MethodPost, "/messages/purge?seq="), nil
}

// onCopies returns the action that sends a request, followed by the seq, for each message of a
// member that has one of the contents.
func (f *Forks) onCopies(contents map[content]bool, method, below string) action {
	return func(ctx context.Context, member client.Info) error {
		return f.scan(ctx, member.ID, "", func(m loggedMessage) error {
			if !contents[m.content] {
				return nil
			}
			return f.send(ctx, method, member.ID, below+strconv.FormatUint(m.seq, 10), nil)
		})
	}
}

// isStillCopy reports whether the live view of source has all messages of its new fork.
func (f *Forks) isStillCopy(ctx context.Context, fork, source string) (bool, error) {
	missing := map[content]bool{}
	err := f.scan(ctx, fork, liveView, func(m loggedMessage) error {
		missing[m.content] = true
		return nil
	})
	if err != nil {
		return false, err
	}
	err = f.scan(ctx, source, liveView, func(m loggedMessage) error {
		delete(missing, m.content)
		return nil
	})
	return len(missing) == 0, err
}
