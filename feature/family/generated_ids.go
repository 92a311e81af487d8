package family

import (
	"context"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/store/edit"
)

// The server shows a message without an id under one that it generates from the seq, such as msg_7.
// In a fork that id names another message, so the copies are found by their content instead.

// readVersions returns the messages of the log that are stored with an id.
func readVersions(ctx context.Context, chat core.Chat, id string) ([]loggedMessage, error) {
	return collect(chat.Versions(ctx, id, 0), func(loggedMessage) bool { return true })
}

// readGenerated returns the message without an id that id names, with the copies that steps have made
// of it. versions are the messages that are stored with id, as an edit of that message is.
func readGenerated(ctx context.Context, chat core.Chat, id string, versions []loggedMessage) ([]loggedMessage, error) {
	seq := edit.GeneratedSeq(id)
	if seq == 0 {
		return nil, nil
	}
	moved, err := readMoved(ctx, chat, seq)
	if moved == nil || moved.copies[0].id != "" {
		return nil, err
	}
	for _, version := range versions {
		place, live := moved.edits.Place(version.seq)
		isElsewhere := live && place != moved.edits.Up(seq)
		if moved.isLive || version.seq < seq || isElsewhere {
			return nil, nil // the client has chosen this id for another message
		}
	}
	if _, live := moved.edits.Place(seq); live {
		// Only the store knows whether the id is that of a client's message which was purged.
		if _, err := chat.LastStep(ctx, id); err != nil {
			return nil, unlessMissing(err)
		}
	}
	return moved.copies, nil
}

// changeByID changes the message that a member has stored with an id, and never one for which it would
// generate that id. An empty id names none.
func changeByID(ctx context.Context, member core.Chat, id string, change func(context.Context, core.Ref) error) error {
	if id == "" {
		return nil
	}
	if edit.GeneratedSeq(id) > 0 {
		versions, err := readVersions(ctx, member, id)
		if len(versions) == 0 || err != nil {
			return err
		}
	}
	return change(ctx, core.Ref{ID: id})
}
