package transfer

import (
	"context"
	"errors"
	"iter"
	"net/http"

	"github.com/fastpaca/context-store/cmd/fastpaca/transfer/chatfile"
	"github.com/fastpaca/context-store/shard/state"
)

// storedForm returns c, or the one of c.Earlier that the context id has. A log cannot be reordered,
// so the import can only continue in that form.
func (m *importer) storedForm(ctx context.Context, id string, c *chatfile.Conversation) (*chatfile.Conversation, error) {
	form := c
	if m.offline {
		return form, nil
	}
	for _, old := range c.Earlier {
		isStored, err := m.hasEarlierImport(ctx, id, form, old)
		if err != nil {
			return nil, err
		}
		if isStored {
			form = old
		}
	}
	return form, nil
}

// hasEarlierImport reports whether the context id has the message of old where that first differs from c.
func (m *importer) hasEarlierImport(ctx context.Context, id string, c, old *chatfile.Conversation) (bool, error) {
	there, err := m.api.describe(ctx, id, "")
	if isStatus(err, http.StatusNotFound) {
		return false, nil
	}
	if err != nil {
		return false, err
	}
	next, stop := iter.Pull2(c.Messages)
	defer stop()
	seq := uint64(0)
	isPurged := false
	for earlier, earlierErr := range old.Messages {
		current, currentErr, _ := next()
		if err := errors.Join(earlierErr, currentErr); err != nil {
			return false, err
		}
		seq++
		if seq > there.LastSeq {
			break
		}
		if current.At == earlier.At {
			continue
		}
		stored, err := m.api.messages(ctx, id, seq, 1)
		if err != nil {
			return false, err
		}
		if !state.IsErased(seq, stored[0]) {
			return chatfile.SameMessage(stored[0], earlier.JSON), nil
		}
		isPurged = true
	}
	// If only purged messages could tell, the longer form might append one of them again.
	return isPurged && there.LastSeq <= uint64(old.Len), nil
}
