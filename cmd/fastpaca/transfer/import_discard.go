package transfer

import (
	"context"
	"errors"
	"fmt"
	"net/http"
)

// An import that fails on the content of a conversation would fail there again, so it removes the context that it has
// created for it. After an interruption the context stays, and the next run resumes.

// isRejection reports whether the store has rejected the content of a request.
func isRejection(err error) bool {
	return isStatus(err, http.StatusBadRequest) || isStatus(err, http.StatusRequestEntityTooLarge)
}

// discardIfFailed returns err, the result of writing the context. It first removes a copy that cannot be completed.
func (t *target) discardIfFailed(ctx context.Context, err error) error {
	isOwn := t.there == nil && t.incarnation != ""
	hasFailed := isRejection(err) || t.corrupt
	if !isOwn || !hasFailed || ctx.Err() != nil {
		return err
	}
	failure := t.discard(ctx)
	if failure == nil {
		t.m.bar.messages.Add(-t.appended)
		return err
	}
	t.m.bar.say(fmt.Sprintf("a part of context %q stays in the store: %v", t.entry.ID, failure))
	return err
}

// discard purges the context, unless an application has begun to use it.
func (t *target) discard(ctx context.Context) error {
	now, err := t.m.api.context(ctx, t.entry.ID)
	switch {
	case isStatus(err, http.StatusNotFound):
		return nil
	case err != nil:
		return err
	case now.LastSeq != t.appended:
		return errors.New("another client has written to it")
	case now.tombstoned(): // the receipt would be that of a user's purge, and the next import would skip the id
		return errors.New("it is deleted")
	}
	_, err = t.write(ctx, "POST", fmt.Sprintf("/purge?import=true&if_version=%d", now.Version), nil)
	return err
}
