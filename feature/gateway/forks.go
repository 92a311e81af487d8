package gateway

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/family"
)

// delegateFor returns the client for the responses in a context. A caller reaches a fork by its
// rights to the fork itself, whose root may have expired, or by those to the root.
func delegateFor(ctx context.Context, id string) (*client.Client, error) {
	delegate := feature.DelegateOf(ctx)
	rootID, isFork := family.RootOf(id)
	store, err := delegate(id, false)
	if err == nil {
		return store, nil
	}
	if !isFork || !errors.Is(err, client.ErrNotFound) {
		return nil, err
	}
	store, err = delegate(rootID, false)
	if err != nil {
		return nil, err
	}
	root, err := family.Describe(ctx, store, rootID)
	if err != nil {
		return nil, err
	}
	if root == nil { // it has expired, and the caller's rights are to its id
		return store, nil
	}
	belongs, err := family.HasRoot(ctx, store, id, root)
	if err != nil {
		return nil, err
	}
	if !belongs {
		return nil, errNoResponse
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
func (t *pendingTurn) copyTo(ctx context.Context, id string, through uint64, marks map[string]bool) (*client.Info, error) {
	options := &client.ForkOptions{Through: client.Ref{Seq: int64(through)}, MergeMetadata: marks}
	return retry(ctx, func() (*client.Info, error) { return t.store.Conversation(t.id).Fork(ctx, id, options) })
}

// commitToFork copies the history and writes the turn to the copy, which becomes the turn's context.
// The fork is made only now, so that a failed call leaves none.
func (t *pendingTurn) commitToFork(ctx context.Context, messages [][]byte) error {
	var now family.Incarnation
	fork, err := t.copyTo(ctx, t.fork, cmp.Or(t.Through, t.want.After), map[string]bool{family.ForkMark: true})
	if err == nil {
		now, err = retry(ctx, func() (family.Incarnation, error) { return family.ReadIncarnation(ctx, t.store, t.fork) })
	}
	if err == nil && !now.CreatedAt.Equal(fork.CreatedAt) {
		return errPurged // another context has the id, and must not be discarded
	}
	if err == nil {
		err = t.checkFork(ctx, fork)
	}
	if err == nil {
		t.id, t.Incarnation = t.fork, now.Incarnation
		err = t.writeAll(ctx, "/messages", t.Incarnation, nil, t.withRecord(messages, t.Kept))
	}
	if !t.stored {
		t.forks.Discard(t.fork, now.Incarnation)
	}
	return err
}

// checkFork checks the turn's new fork against its source. A change of the family during the copy may
// have found nothing to change in the fork yet.
func (t *pendingTurn) checkFork(ctx context.Context, fork *client.Info) error {
	source, err := t.forks.Join(ctx, t.fork, t.id, t.createdMs())
	if err != nil {
		return err
	}
	same := source != nil && uint64(fork.LastSeq) == t.Kept
	if same && uint64(source.Version) != t.Version {
		same, err = t.forks.IsStillCopy(ctx, t.fork, t.id)
	}
	if err == nil && !same {
		return errOvertaken
	}
	return err
}
