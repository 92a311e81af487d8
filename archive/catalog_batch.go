package archive

import (
	"context"
	"slices"
	"sync"

	"github.com/fastpaca/context-store/shard/state"
)

// No column of the table tells which of two rows is newer, because a restore or an import moves
// updated_at back. So a leader replaces every row that differs, by compare-and-swap:
//
//  1. It reads the contexts.
//  2. It reads the versions of their rows.
//  3. It confirms that it still leads in the same term, and that the store is not outdated. So no
//     successor has written those versions.
//  4. It replaces the rows that still have them. However late this arrives, it cannot undo the
//     write of a successor.

// catalogBatch is rows that the table may lack.
type catalogBatch struct {
	rows    []ContextRow
	origins []rowOrigin // one for each row
	bytes   int         // of metadata
}

// rowOrigin names the context of a row.
type rowOrigin struct{ shard, place uint32 }

func (b *catalogBatch) add(row *ContextRow, origin rowOrigin) {
	b.rows = append(b.rows, *row)
	b.origins = append(b.origins, origin)
	b.bytes += len(row.Metadata)
}

// flush stores the rows of b, and empties it unless it fails.
func (c *Catalog) flush(ctx context.Context, b *catalogBatch) error {
	if len(b.rows) == 0 {
		return nil
	}
	outdated, err := c.cfg.Store.OutdatedContexts(ctx, b.rows, AllColumns)
	if err != nil {
		return err
	}
	allowed, err := c.allowedWrites(ctx, b, outdated)
	if err != nil {
		return err
	}
	if len(allowed.rows) > 0 {
		stored, err := c.cfg.Store.PutContexts(ctx, allowed.rows)
		if err != nil {
			return err
		}
		if stored < len(allowed.rows) {
			// A late write of the previous leader came between. The next comparison finds its rows.
			c.retryLater(allowed.origins...)
		}
	}
	*b = catalogBatch{}
	return nil
}

// allowedWrites is step 3. It returns the outdated rows of b that this node may replace.
func (c *Catalog) allowedWrites(ctx context.Context, b *catalogBatch, outdated []OutdatedRow) (allowed catalogBatch, _ error) {
	if len(outdated) == 0 {
		return allowed, nil
	}
	isProven, err := c.cfg.CheckCurrent(ctx)
	if err != nil {
		return allowed, err
	}
	confirmed := c.confirmShards(b.origins)
	for _, stored := range outdated {
		row := b.rows[stored.Index]
		origin := b.origins[stored.Index]
		switch {
		case !confirmed[origin.shard]:
			c.retryLater(origin)
		case stored.Ahead && !isProven && !c.changedHere(origin):
			// This may be an old copy of the store, and the row the only record of a newer owner.
		default:
			row.Replaces = stored.Version
			allowed.add(&row, origin)
		}
	}
	return allowed, nil
}

// confirmShards reports which shards of some rows this node has led since it read them.
func (c *Catalog) confirmShards(origins []rowOrigin) (confirmed [state.Shards]bool) {
	var requested [state.Shards]bool
	var rounds sync.WaitGroup
	for _, o := range origins {
		if requested[o.shard] {
			continue
		}
		requested[o.shard] = true
		rounds.Go(func() { confirmed[o.shard] = c.leadsIn(o.shard, c.shards[o.shard].term) })
	}
	rounds.Wait()
	return confirmed
}

// leadsIn reports whether a quorum confirms this node as a shard's leader in a term. The node has
// then applied all writes of earlier leaders.
func (c *Catalog) leadsIn(shard uint32, term uint64) bool {
	_, code := c.cfg.Node.Barrier(shard)
	_, current := c.cfg.Node.Leader(shard)
	return code == state.CodeOK && current == term
}

// changedHere reports whether a context has changed since its shard was compared with the table.
func (c *Catalog) changedHere(o rowOrigin) bool {
	changed := c.cfg.Node.State(o.shard).ChangedAfter(c.shards[o.shard].since)
	return slices.Contains(changed, o.place)
}

// retryLater makes rows that were not stored pending again.
func (c *Catalog) retryLater(origins ...rowOrigin) {
	for _, o := range origins {
		s := &c.shards[o.shard]
		s.pending = append(s.pending, o.place)
	}
}
