package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// corruptError is about a file of a backup that is missing, or that has other bytes than were
// written. Unlike a failure of the network, it does not pass.
type corruptError struct{ error }

func (e corruptError) Unwrap() error { return e.error }

// packError is the failure to get a pack, which other contexts may share.
type packError struct{ error }

func (e packError) Unwrap() error { return e.error }

// malformedError is about one context whose files are intact, and whose data do not add up.
type malformedError struct {
	error
	entry *entry
}

// failed returns the error for a context that could not be read.
func (e *entry) failed(err error) error {
	err = fmt.Errorf("context %q: %w", e.ID, err)
	if errors.As(err, new(packError)) {
		return err
	}
	return corruptError{malformedError{err, e}}
}

// IsCorrupt reports whether err is about a corrupt or missing file of a backup.
func IsCorrupt(err error) bool {
	return errors.As(err, new(corruptError)) || errors.As(err, new(Losses))
}

// Loss is what one corrupt or missing object costs one shard of a backup.
type Loss struct {
	Shard    uint32
	Cause    error    // names the file
	Contexts []string // the ids of the contexts that have data in it
	Index    bool     // all contexts of the shard are lost, and so are their ids
	Receipts bool     // the receipts of the shard's purges are lost
}

// Losses is the error of Verify for a backup whose other contexts can be restored.
type Losses []Loss

func (l Losses) Error() string { return l[0].Cause.Error() }

func (l Losses) sort() {
	slices.SortStableFunc(l, func(a, b Loss) int { return cmp.Compare(a.Shard, b.Shard) })
}

// shardContent is what a shard is built from.
type shardContent struct {
	*listing
	purges []byte // state.PortableShard.Purges
}

// content reads the index and the receipts of a shard.
func (r *Repository) content(ctx context.Context, top *shardRoot) (c shardContent, err error) {
	c.listing, err = r.listing(ctx, top.Contexts)
	if err == nil && top.Receipts != "" {
		c.purges, err = r.getCompressed(ctx, top.Receipts)
	}
	return c, err
}

// intactContent is content without all that depends on a corrupt object. It reads every pack.
func (r *Repository) intactContent(ctx context.Context, shard uint32, top *shardRoot) (c shardContent, lost Losses, err error) {
	c.listing, err = r.listing(ctx, top.Contexts)
	if IsCorrupt(err) {
		// All shards that never had a context share one empty index.
		lost = append(lost, Loss{Shard: shard, Cause: err, Index: top.Places > 0})
		c.listing = newListing()
	} else if err != nil {
		return c, nil, err
	}
	if top.Receipts != "" {
		c.purges, err = r.getCompressed(ctx, top.Receipts)
		if IsCorrupt(err) {
			lost = append(lost, Loss{Shard: shard, Cause: err, Receipts: true})
		} else if err != nil {
			return c, nil, err
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.usedBytes())) {
		_, err := r.getObject(ctx, name)
		if IsCorrupt(err) {
			lost = append(lost, Loss{Shard: shard, Cause: err, Contexts: c.dropUsersOf(name)})
		} else if err != nil {
			return c, nil, err
		}
	}
	return c, lost, nil
}

// dropUsersOf removes the contexts that have a frame in a pack, and returns their ids.
func (l *listing) dropUsersOf(pack string) (ids []string) {
	for _, e := range l.sorted() {
		uses := false
		e.frames(func(f *frame) { uses = uses || f.Pack == pack })
		if uses {
			ids = append(ids, e.ID)
			delete(l.entries, e.Place)
		}
	}
	return ids
}

// withContent calls use with the content of a shard. If that meets a corrupt object or context and
// lost is not nil, it reports the losses and calls use again with the intact rest.
func (r *Repository) withContent(ctx context.Context, shard uint32, top *shardRoot, lost func(Loss), use func(shardContent) error) error {
	c, err := r.content(ctx, top)
	if err == nil {
		err = use(c)
	}
	if lost != nil && IsCorrupt(err) {
		var losses Losses
		c, losses, err = r.intactContent(ctx, shard, top)
		for _, loss := range losses {
			lost(loss)
		}
		if err == nil {
			err = use(c)
		}
		// Each round drops one context.
		for bad := (malformedError{}); errors.As(err, &bad); {
			lost(Loss{Shard: shard, Cause: bad, Contexts: []string{bad.entry.ID}})
			delete(c.entries, bad.entry.Place)
			err = use(c)
		}
	}
	if err != nil {
		return fmt.Errorf("shard %d: %w", shard, err)
	}
	return nil
}
