package family

import (
	"context"
	"slices"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/store/edit"
)

// When a hidden message returns, a turn stores the later ones again, and their ids may change. A fork has the
// original or a copy, depending on when it was made, and a change by either id must reach it.

// readStoredAgain is readMoved for a message that a turn has stored again. It returns nil for any other.
func readStoredAgain(ctx context.Context, chat core.Chat, seq uint64) (*movedMessage, error) {
	if seq == 0 {
		return nil, nil
	}
	moved, err := readMoved(ctx, chat, seq)
	if moved == nil || !slices.ContainsFunc(moved.copies, func(m loggedMessage) bool { return m.hasCopyMark }) {
		return nil, err
	}
	return moved, nil
}

// copiesWithOtherID returns those copies and originals of the newest of versions that id does not name.
func copiesWithOtherID(ctx context.Context, chat core.Chat, id string, versions []loggedMessage) ([]loggedMessage, error) {
	moved, err := readStoredAgain(ctx, chat, newestSeq(versions))
	if moved == nil {
		return nil, err
	}
	return slices.DeleteFunc(moved.copies, func(m loggedMessage) bool { return m.id == id }), nil
}

// deletedByEarlierID is deletedMessage for an id that no live message has.
func deletedByEarlierID(ctx context.Context, chat core.Chat, id string) ([]loggedMessage, error) {
	versions, err := readVersions(ctx, chat, id)
	if err != nil {
		return nil, err
	}
	seq, storedID := newestSeq(versions), id
	if seq == 0 {
		seq, storedID = edit.GeneratedSeq(id), ""
	}
	moved, err := readStoredAgain(ctx, chat, seq)
	if moved == nil || !moved.isLive || moved.copies[0].id != storedID {
		return nil, err
	}
	return moved.copies, nil
}

// newestSeq returns 0 if there are no messages.
func newestSeq(messages []loggedMessage) (seq uint64) {
	for _, m := range messages {
		seq = max(seq, m.seq)
	}
	return seq
}
