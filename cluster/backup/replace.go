package backup

import (
	"context"
	"errors"
	"fmt"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/internal/shellword"
)

// A store cannot rename a context, so a replacement cannot be swapped in. It is loaded twice:
//
//  1. under a staging id. Whatever makes the store reject it, such as a message above its limit,
//     shows here, while the live context is untouched;
//  2. under its own id, after the live context is purged. If that is interrupted, the staged copy
//     is complete, and the same command resumes.
//
// The staged copy is purged last.

// stagingID returns the id under which the replacement of a context is loaded first.
func stagingID(id string) string { return "fastpaca-restoring-" + hashOf([]byte(id)) }

// replace restores the context in place of live, which has its id in the store.
func (c *contextLoad) replace(ctx context.Context, live *cluster.Found) error {
	staged := c.under(stagingID(c.As))
	err := staged.discard(ctx) // an earlier attempt may have left it
	if err == nil {
		err = staged.run(ctx)
	}
	if err != nil {
		return errors.Join(err, staged.discard(ctx))
	}
	// After an error the purge may have happened all the same, so the staged copy stays.
	err = c.purge(ctx, live)
	if errors.Is(err, errChanged) {
		return errors.Join(err, staged.discard(ctx))
	}
	if err == nil {
		err = c.run(ctx)
	}
	if err != nil {
		return fmt.Errorf("%w; the complete replacement is in context %q: run the same command again, with only --context %s",
			err, staged.As, shellword.Quote(c.ID))
	}
	return staged.discard(ctx)
}

// under returns a load of the same context under another id.
func (c *contextLoad) under(id string) *contextLoad {
	other := *c
	other.As, other.load.ID = id, id
	return &other
}

// discard purges the context that has the id of the load, if there is one.
func (c *contextLoad) discard(ctx context.Context) error {
	now, err := c.lookup(ctx, c.As)
	if err != nil || !now.Exists {
		return err
	}
	return c.purge(ctx, &now)
}

// purge purges the context that was looked up. One that has taken its id since may belong to
// another user, and stays.
func (c *contextLoad) purge(ctx context.Context, seen *cluster.Found) error {
	_, err := c.step(ctx, &request{Op: opPurge, For: seen.Incarnation()}, nil)
	if err != nil {
		return err
	}
	now, err := c.lookup(ctx, c.As)
	if err == nil && now.Exists {
		return errChanged
	}
	return err
}

var errChanged = errors.New("another client changed the context during the restore")
