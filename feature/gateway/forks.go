package gateway

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/feature/family"
)

// delegateFor returns the store for the responses in a context. A caller reaches a fork by its
// rights to the fork itself, whose root may have expired, or by those to the root.
func delegateFor(ctx context.Context, caller *feature.Caller, id string) (core.Store, error) {
	rootID, isFork := family.RootOf(id)
	store, err := caller.StoreFor(id)
	if err == nil {
		return store, nil
	}
	if !isFork || !errors.Is(err, client.ErrNotFound) {
		return core.Store{}, err
	}
	store, err = caller.StoreFor(rootID)
	if err != nil {
		return core.Store{}, err
	}
	root, err := store.Chat(rootID).Find(ctx, core.Plain)
	if err != nil {
		return core.Store{}, err
	}
	if root == nil { // it has expired, and the caller's rights are to its id
		return store, nil
	}
	belongs, err := family.HasRoot(ctx, store, id, root)
	if err != nil {
		return core.Store{}, err
	}
	if !belongs {
		return core.Store{}, errNoResponse
	}
	return store, nil
}

// createdMs returns the creation time of the turn's context.
func (t *pendingTurn) createdMs() int64 {
	created, _, _ := strings.Cut(t.Incarnation, ".")
	createdMs, _ := strconv.ParseInt(created, 10, 64) // the leader has formatted it
	return createdMs
}

// copyTo forks the turn's context up to the seq through, or 0 for all of it. marks are added to
// the metadata.
func (t *pendingTurn) copyTo(ctx context.Context, id string, through uint64, marks map[string]bool) (*core.Info, error) {
	return retry(ctx, func() (*core.Info, error) { return t.chat().Fork(ctx, id, through, marks) })
}

// commitToFork copies the history and writes the turn to the copy, which becomes the turn's context.
// The fork is made only now, so that a failed call leaves none.
func (t *pendingTurn) commitToFork(ctx context.Context, messages [][]byte) error {
	var now *core.Info
	fork, err := t.copyTo(ctx, t.fork, cmp.Or(t.Through, t.want.After), map[string]bool{family.ForkMark: true})
	if err == nil {
		now, err = retry(ctx, func() (*core.Info, error) { return t.store.Chat(t.fork).Describe(ctx, core.WithIncarnation) })
	}
	if err != nil {
		t.forks.Discard(t.fork, "")
		return err
	}
	if !now.CreatedAt.Equal(fork.CreatedAt) {
		return errPurged // another context has the id, and must not be discarded
	}
	err = t.checkFork(ctx, fork)
	if err == nil {
		t.id, t.Incarnation = t.fork, now.Incarnation
		err = t.writeAll(ctx, t.guarded(), core.Write{}, t.withRecord(messages, t.Kept))
	}
	if !t.stored {
		t.forks.Discard(t.fork, now.Incarnation)
	}
	return err
}

// checkFork checks the turn's new fork against its source. A change of the family during the copy may
// have found nothing to change in the fork yet.
func (t *pendingTurn) checkFork(ctx context.Context, fork *core.Info) error {
	admin := t.forks.Store().Finishing()
	source, err := family.Join(ctx, admin, t.fork, t.id, t.createdMs())
	if err != nil {
		return err
	}
	same := source != nil && fork.LastSeq == t.Kept
	if same && source.Version != t.Version {
		same, err = family.IsStillCopy(ctx, admin.Chat(t.fork), admin.Chat(t.id))
	}
	if err == nil && !same {
		return errOvertaken
	}
	return err
}
