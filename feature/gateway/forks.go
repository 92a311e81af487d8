package gateway

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/family"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

// delegateFor returns the client for the responses in a context. A caller reaches a fork by its
// rights to the fork itself, whose root may have expired, or by those to the root.
func delegateFor(ctx context.Context, id string) (*client.Client, error) {
	delegate := feature.DelegateOf(ctx)
	rootID, isFork := family.RootOf(id)
	store, err := delegate(id, false)
	if !isFork || !errors.Is(err, client.ErrNotFound) {
		return store, err
	}
	if store, err = delegate(rootID, false); err != nil {
		return nil, err
	}
	root, err := family.Describe(ctx, store, rootID)
	if root == nil {
		return store, err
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

// commitToFork copies the history and writes the turn to the copy. The fork is made only now, so
// that a failed call leaves none.
func (t *pendingTurn) commitToFork(ctx context.Context, messages [][]byte) (err error) {
	replaced := false // another context has the id of the fork
	defer func() {
		if !t.stored && !replaced {
			t.forks.Discard(t.fork, t.forkIncarnation)
		}
	}()
	want := jsonscan.Fields{{"id", quote(t.fork)}, {"through_seq", encodeNumber(t.want.After)}, {"merge_metadata", []byte(`{"` + family.ForkMark + `":true}`)}}
	var fork jsonscan.Fields
	for fork == nil || fork.Object("metadata").Get("fork_copying") != nil {
		err = retry(ctx, func() error {
			body, err := feature.Call(ctx, t.store, http.MethodPost, feature.ContextPath(t.id, "/fork"), want.Encode())
			fork = jsonscan.ParseFields(body)
			return err
		})
		if err != nil {
			return err
		}
	}
	var now family.Incarnation
	err = retry(ctx, func() (err error) {
		now, err = family.ReadIncarnation(ctx, t.store, t.fork)
		return err
	})
	if err != nil {
		return err
	}
	replaced = now.CreatedAt != fork.Text("created_at")
	if replaced {
		return errPurged
	}
	t.forkIncarnation = now.Incarnation
	if fork.Number("last_seq") != t.Kept {
		return errOvertaken
	}
	if err := t.catchUp(ctx); err != nil {
		return err
	}
	return t.writeAll(ctx, t.fork, "/messages", t.forkIncarnation, nil, messages)
}

// catchUp checks the turn's new fork against its source. A change of the family during the copy may
// have found nothing to change in the fork yet.
func (t *pendingTurn) catchUp(ctx context.Context) error {
	for range family.MaxPasses {
		fork, err := t.store.Conversation(t.fork).Info(ctx)
		if err != nil {
			return err
		}
		source, err := t.store.Conversation(t.id).Info(ctx)
		if err != nil {
			return err
		}
		if source.CreatedAt.UnixMilli() != t.createdMs() || source.Status == family.StatusDeleted {
			return errOvertaken
		}
		if uint64(source.Version) != t.Version {
			same, err := t.forks.IsStillCopy(ctx, t.fork, t.id)
			if err != nil {
				return err
			}
			if !same {
				return errOvertaken
			}
		}
		err = t.forks.CopySettings(ctx, *fork, *source)
		if !errors.Is(err, client.ErrConflict) {
			return err
		}
	}
	return errOvertaken
}
