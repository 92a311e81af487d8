package gateway

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/store/turn"
)

// delegateFor returns the client for the responses in a context. A caller reaches a fork by its
// rights to the fork itself, whose root may have expired, or by those to the root.
func delegateFor(ctx context.Context, id string) (*client.Client, error) {
	delegate := feature.DelegateOf(ctx)
	rootID, isFork := rootOf(id)
	store, err := delegate(id, false)
	if !isFork || !errors.Is(err, client.ErrNotFound) {
		return store, err
	}
	if store, err = delegate(rootID, false); err != nil {
		return nil, err
	}
	root, err := describe(ctx, store, rootID)
	if root == nil {
		return store, err
	}
	own, hasCreated := familyOfFork(id)
	if !hasCreated {
		own, err = legacyFamily(ctx, store, id)
		if err != nil {
			return nil, err
		}
	}
	if own.createdMs != root.CreatedAt.UnixMilli() { // another context has taken the id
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

// newForkID returns the id for a new fork of the turn's context.
func (t *pendingTurn) newForkID(ctx context.Context) (string, error) {
	_, isLegacy := lineageOf(t.id)
	if !isLegacy {
		return familyOf(t.id, t.createdMs()).newForkID()
	}
	// The caller may have no rights to the root.
	own, err := legacyFamily(ctx, t.forks.store, t.id)
	if err != nil {
		return "", err
	}
	return own.newForkID()
}

// commitToFork copies the history and writes the turn to the copy. The fork is made only now, so
// that a failed call leaves none.
func (t *pendingTurn) commitToFork(ctx context.Context, messages [][]byte) (err error) {
	replaced := false // another context has the id of the fork
	defer func() {
		if !t.stored && !replaced {
			t.forks.discard(t.fork, t.forkIncarnation)
		}
	}()
	want := jsonscan.Fields{{"id", quote(t.fork)}, {"through_seq", encodeNumber(t.want.After)}, {"merge_metadata", []byte(`{"` + forkMark + `":true}`)}}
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
	var now incarnation
	err = retry(ctx, func() (err error) {
		now, err = readIncarnation(ctx, t.store, t.fork)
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

// incarnation identifies the context that has an id now.
type incarnation struct {
	Incarnation string `json:"incarnation"` // empty if the leader is too old to name it
	CreatedAt   string `json:"created_at"`
}

func readIncarnation(ctx context.Context, store *client.Client, id string) (now incarnation, err error) {
	err = store.Do(ctx, client.Request{Path: feature.ContextPath(id, "?incarnation=true")}, &now)
	return now, err
}

// catchUp checks the turn's new fork against its source. A change of the family during the copy may
// have found nothing to change in the fork yet.
func (t *pendingTurn) catchUp(ctx context.Context) error {
	for range followPasses {
		fork, err := t.store.Conversation(t.fork).Info(ctx)
		if err != nil {
			return err
		}
		source, err := t.store.Conversation(t.id).Info(ctx)
		if err != nil {
			return err
		}
		if source.CreatedAt.UnixMilli() != t.createdMs() || source.Status == statusDeleted {
			return errOvertaken
		}
		if uint64(source.Version) != t.Version {
			same, err := t.forks.isStillCopy(ctx, t.fork, t.id)
			if err != nil {
				return err
			}
			if !same {
				return errOvertaken
			}
		}
		err = t.forks.copySettings(ctx, *fork, *source)
		if !errors.Is(err, client.ErrConflict) {
			return err
		}
	}
	return errOvertaken
}

// discard removes the fork of a turn that was not stored.
func (f *Forks) discard(id, incarnation string) {
	err := bounded(func(ctx context.Context) error {
		return f.send(ctx, http.MethodPost, id, "/purge"+turn.Guard(incarnation), nil)
	})
	if err != nil {
		f.warn("the fork of a failed turn could not be purged", err)
	}
}
