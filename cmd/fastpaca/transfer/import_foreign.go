package transfer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/fastpaca/context-store/cmd/fastpaca/transfer/chatfile"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/placeholder"
	"github.com/fastpaca/context-store/shard/state"
)

// foreign imports a file that is no export. place stands before its lines in errors.
func (m *importer) foreign(f *feed, r io.Reader, place string) error {
	options := m.reading
	options.Single = m.id != ""
	read, err := chatfile.Read(r, options, &foreignFeed{feed: f, place: place})
	m.read.Add(read)
	return err
}

// foreignFeed gives the conversations of such a file to the workers. It is a chatfile.Handler.
type foreignFeed struct {
	*feed
	place string
}

func (f *foreignFeed) Problem(err error) error {
	f.m.problem(fmt.Errorf("%s%w", f.place, err))
	return f.ctx.Err()
}

func (f *foreignFeed) Check(message []byte) error { return f.m.check(imported(message, 1, 0)) }

func (f *foreignFeed) Conversation(c *chatfile.Conversation) error {
	m := f.m
	isSelected := m.selects(c.ID) || m.id != "" && m.selects(m.id)
	if !isSelected || c.Derived && c.Len == 0 {
		return nil
	}
	id := m.prefix + cmp.Or(m.id, c.ID)
	switch first, twice := m.seen[id]; {
	case twice && m.id != "":
		return c.At.Wrap(errors.New("a second conversation begins here, but --id names one; choose it with --context, or use --prefix"))
	case twice && c.Derived:
		m.duplicates++
		return nil
	case twice:
		return f.Problem(c.At.Wrap(fmt.Errorf("the conversation in %v has the id %q, too; change one, or ignore the ids with --column conversation=", first, id)))
	case placeholder.IsID(id) || placeholder.Is(cmp.Or(m.id, c.ID)):
		return f.Problem(c.At.Wrap(fmt.Errorf("the id %.300q looks like a missing value, and may join several conversations; give each its own", id)))
	case len(id) > idMax || !utf8.ValidString(id) || strings.ContainsFunc(id, func(r rune) bool { return r == '/' || unicode.IsControl(r) }):
		return f.Problem(c.At.Wrap(fmt.Errorf(`%.300q cannot be an id, which has at most %d bytes and no "/" or control characters`, id, idMax)))
	}
	m.seen[id], m.firstID = f.place+c.At.String(), cmp.Or(m.firstID, id)
	form, err := m.storedForm(f.ctx, id, c)
	if err != nil {
		return f.Problem(c.At.Wrap(err))
	}
	if form != c {
		c.Len, c.Messages = form.Len, form.Messages
		m.continued++
	}
	entry := &contextEntry{ID: id, LastSeq: uint64(c.Len), Metadata: c.Metadata}
	if c.CreatedMs > 0 {
		entry.CreatedAt = formatMs(c.CreatedMs)
	}
	if c.CreatedMs > 0 && c.UpdatedMs > 0 {
		entry.UpdatedAt = formatMs(max(c.UpdatedMs, c.CreatedMs))
	}
	t := &target{entry: entry, at: f.place + c.At.String(), foreign: true, owners: c.Owners, undated: c.UpdatedMs == 0}
	t.addUser(c.UserColumn)
	if err := f.begin(t); err != nil {
		return err
	}
	isShown := m.dryRun && m.preview == nil
	if isShown {
		m.preview = &preview{entry: entry}
	}
	ms := cmp.Or(c.CreatedMs, time.Now().UnixMilli())
	for message, err := range c.Messages {
		if err != nil {
			_ = f.close(false) // err says more
			return err
		}
		ms = cmp.Or(message.TimeMs, ms) // one without a time gets that of the one before
		t.endsUndated = message.TimeMs == 0
		text := imported(message.JSON, f.next, ms)
		if isShown {
			m.preview.add(text)
		}
		m.unsent.add(message.JSON)
		f.add(text)
	}
	return errors.Join(f.close(false), f.ctx.Err())
}

// userField is the owner's field in the manual's lists and purges.
const userField = "user"

// addUser sets userField to the value of a column such as user_id, so that erasing that user finds the context.
func (t *target) addUser(column string) {
	fields := jsonscan.ParseFields(t.entry.Metadata)
	value := metadataTexts(t.entry.Metadata)[column]
	if column == "" || fields.Get(userField) != nil || value == "" || placeholder.Is(value) {
		return
	}
	t.entry.Metadata = slices.Concat(bytes.TrimSuffix(t.entry.Metadata, []byte("}")), []byte(`,"`+userField+`":`), fields.Get(column), []byte("}"))
	t.owners = append(slices.Clone(t.owners), userField)
	t.userColumn = column
}

// idMax is the length of the longest context id, in bytes.
const idMax = 255

func formatMs(ms int64) string { return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z") }

// imported returns a message with the two fields that an import has to bring.
func imported(message []byte, seq uint64, ms int64) []byte {
	out := fmt.Appendf(make([]byte, 0, len(message)+80), `{"seq":%d,"inserted_at":%q`, seq, formatMs(ms))
	if len(message) > len("{}") {
		out = append(out, ',')
	}
	return append(out, message[1:]...)
}

// compareAll fails unless the store has these messages from a seq on, or has purged them. Without
// the times of an export, one equal message such as "Thanks!" would prove nothing.
func (t *target) compareAll(ctx context.Context, seq uint64, want []json.RawMessage) error {
	for len(want) > 0 {
		got, err := t.m.api.messages(ctx, t.entry.ID, seq, len(want))
		if err != nil {
			return err
		}
		for i, stored := range got {
			if !chatfile.SameMessage(stored, want[i]) && !state.IsErased(seq, stored) {
				return fmt.Errorf("message %d differs in the store; nothing was overwritten. Import under other ids with --prefix", seq)
			}
			seq++
		}
		want = want[len(got):]
	}
	return nil
}
