package gateway

import (
	"context"

	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/feature/family"
	"github.com/fastpaca/context-store/store/turn"
)

// comparedContext is a context whose purged messages were removed from a request, as of a version.
type comparedContext struct {
	id      string
	version uint64
}

// repeatPurges erases the messages of a stored side request that were purged in its conversation while
// the model replied. It follows the write, so that any later purge finds them itself.
func (t *pendingTurn) repeatPurges() error {
	if !t.stored || len(t.compared) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), commitWait)
	defer cancel()
	for _, c := range t.compared {
		_, err := retry(ctx, func() (any, error) { return nil, t.repeatPurgesOf(ctx, c) })
		if err != nil {
			return err
		}
	}
	return nil
}

func (t *pendingTurn) repeatPurgesOf(ctx context.Context, c comparedContext) error {
	admin := t.forks.Store().Finishing()
	now, err := admin.Chat(c.id).Find(ctx, core.WithEdits)
	// The purge of a message raises the version, and leaves an edit.
	if now == nil || now.Version == c.version || now.Edits == nil {
		return err
	}
	question := turn.Request{FindsPurged: true, ReadOnly: true, Mode: turn.Record, Input: t.input}
	found, _, err := admin.Chat(c.id).BeginTurn(ctx, t.key, &question, "")
	if len(found.PurgedTexts) == 0 || err != nil {
		return err
	}
	prints := map[turn.Print]bool{}
	for _, i := range found.PurgedTexts {
		prints[turn.Fingerprint(t.input[i])] = true
	}
	return family.PurgeByText(ctx, admin.Chat(t.id), prints)
}
