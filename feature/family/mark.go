package family

import (
	"context"
	"errors"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature/core"
)

// A list of forks needs every shard. So the id of a root is marked in its own shard before a fork is
// created, and a root that is known to have no mark needs no list. Reading the mark takes the place
// of each list, also of the one after a change, which finds the forks that were made meanwhile.

// MarkRoot must succeed before a request may create the context id. If that is the id of a fork,
// it marks the root.
func MarkRoot(ctx context.Context, store core.Store, id string) error {
	root, isFork := RootOf(id)
	if !isFork {
		return nil
	}
	// A write to an existing fork must not depend on the shard of its root.
	fork, err := store.Chat(id).Find(ctx, core.Plain)
	if fork != nil || errors.Is(err, client.ErrUnavailable) {
		return err
	}
	return unlessMissing(store.Chat(root).MarkForked(ctx)) // no context can have a root's id that is invalid
}
