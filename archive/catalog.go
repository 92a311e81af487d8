package archive

import (
	"bytes"
	"context"
	"encoding/binary"
	"hash/maphash"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/shard/state"
)

// ContextRow is a context as analysts see it beside its messages.
type ContextRow struct {
	ID        string
	Metadata  []byte // a JSON object; nil is {}
	Status    string // active or tombstoned
	CreatedMs int64  // Unix ms, as UpdatedMs
	UpdatedMs int64
	LastSeq   uint64
	// TTLSeconds is 0 if the context never expires. Without HasTTL it is unknown.
	HasTTL     bool
	TTLSeconds uint64
}

// Deleted reports whether the context is soft-deleted.
func (r *ContextRow) Deleted() bool { return r.Status == "tombstoned" }

// ContextLister is a ContextStore whose table a promotion can read.
type ContextLister interface {
	// ListContexts calls f for every row. Without the table there are none.
	ListContexts(ctx context.Context, f func(row *ContextRow) error) error
}

// ContextStore is a Store that has a table of contexts, too.
type ContextStore interface {
	// MigrateContexts makes the table where there is none.
	MigrateContexts(ctx context.Context) error
	// PutContexts adds or replaces rows. An older state never replaces a newer one.
	PutContexts(ctx context.Context, rows []ContextRow) error
}

// CatalogNode is what a Catalog needs of a shard.Node.
type CatalogNode interface {
	Leads(group uint32) bool
	Applied(group uint32) uint64
	EachContext(group uint32, f func(place int, c *state.Context))
	List(group, from uint32, limit int, dst []*state.Context) (_ []*state.Context, more bool, code state.Code)
	BeginSending() (end func())
	ArchiveHasPurged(id string) bool
}

// CatalogConfig is what a Catalog is made of.
type CatalogConfig struct {
	Store    ContextStore
	Node     CatalogNode
	Migrate  bool // make the table first (MIGRATE_ON_BOOT)
	Interval time.Duration
	Logf     func(event string, keyvals ...any)
}

const (
	// sweepEvery is how often contexts that are on disk only are read, too: one may have gone there
	// between its last change and the next look.
	sweepEvery = time.Hour
	// catalogRows bounds one PutContexts, which also ends with the row that reaches catalogBytes of
	// metadata.
	catalogRows, catalogBytes = 500, 4 << 20
	// catalogPause bounds how long scanShare keeps the table from the next update.
	catalogPause = time.Minute
)

// Catalog keeps the table of contexts up to date with the shards that this node leads. It is apart
// from the Archiver, so that nothing that is wrong with the table keeps messages from the archive.
type Catalog struct {
	cfg    CatalogConfig
	seed   maphash.Seed
	shards [state.Shards]cataloged
	forget atomic.Bool // the table may lack rows that shards tells of
}

// Forget has the next update write all rows, since the store has lost some. Any goroutine.
func (c *Catalog) Forget() { c.forget.Store(true) }

// cataloged is what the table has of a shard, as far as this node knows.
type cataloged struct {
	applied uint64 // index up to which contexts in memory were looked at
	swept   uint64 // and those on disk
	sweptAt time.Time
	prints  []uint64 // of each context's row, by place; 0: unknown
}

// NewCatalog returns a Catalog that does nothing until Run or Update.
func NewCatalog(cfg CatalogConfig) *Catalog { return &Catalog{cfg: cfg, seed: maphash.MakeSeed()} }

// Run updates the table until ctx is done.
func (c *Catalog) Run(ctx context.Context) {
	ready, logged := !c.cfg.Migrate, ""
	for {
		var err error
		began := time.Now()
		if !ready {
			err = c.cfg.Store.MigrateContexts(ctx)
			ready = err == nil
		}
		if err == nil {
			err = c.Update(ctx, began)
		}
		wait := max(c.cfg.Interval, min(scanShare*time.Since(began), catalogPause))
		// The archiver's log lines tell of a store that is away. Whoever wants no such table should
		// not read of it again and again.
		switch kind := Kind(err); {
		case err == nil:
			logged = ""
		case ctx.Err() == nil && kind != "unavailable":
			wait = stuckRetry
			if kind != logged {
				logged = kind
				c.cfg.Logf("archive_contexts_failed", "kind", kind, "error", err)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(wait):
		}
	}
}

// Update stores the contexts that have changed since the last call. The shards share their batches,
// since each one is a commit.
func (c *Catalog) Update(ctx context.Context, now time.Time) error {
	defer c.cfg.Node.BeginSending()()
	if c.forget.CompareAndSwap(true, false) {
		clear(c.shards[:])
	}
	b := catalogBatch{catalog: c}
	seen := map[*cataloged]uint64{} // what applied becomes once b is stored
	for g := range c.shards {
		if err := ctx.Err(); err != nil {
			return err
		}
		group, s := uint32(g), &c.shards[g]
		applied := c.cfg.Node.Applied(group) // before the contexts: later changes count as not seen
		if !c.cfg.Node.Leads(group) {
			*s = cataloged{}
			continue
		}
		var err error
		switch {
		case s.sweptAt.IsZero(), applied != s.swept && now.Sub(s.sweptAt) >= sweepEvery:
			var whole bool
			if whole, err = c.sweep(ctx, group); whole {
				s.swept, s.sweptAt, s.applied = applied, now, applied
			}
		case applied != s.applied:
			b.shard, seen[s] = s, applied
			c.cfg.Node.EachContext(group, b.add)
			if len(b.rows) >= catalogRows {
				err = b.put(ctx)
			}
		}
		if err != nil {
			return err
		}
	}
	if err := b.put(ctx); err != nil {
		return err
	}
	for s, applied := range seen {
		s.applied = applied
	}
	return nil
}

// sweep looks at all contexts of a shard. whole is false where the shard has another leader by now.
func (c *Catalog) sweep(ctx context.Context, group uint32) (whole bool, err error) {
	var list []*state.Context
	for from := uint32(0); ; {
		var more bool
		var code state.Code
		list, more, code = c.cfg.Node.List(group, from, catalogRows, list[:0])
		if code != state.CodeOK {
			return false, ctx.Err()
		}
		b := catalogBatch{catalog: c, shard: &c.shards[group]}
		for _, c := range list {
			from = c.Place() + 1
			b.add(int(c.Place()), c)
		}
		if err := b.put(ctx); err != nil || !more {
			return err == nil, err
		}
	}
}

// catalogBatch is rows that the table lacks.
type catalogBatch struct {
	catalog *Catalog
	shard   *cataloged // whose contexts add gets
	view    state.View
	rows    []ContextRow
	prints  []rowPrint // one for each row
}

// rowPrint is an element of cataloged.prints, to be set when its row is stored.
type rowPrint struct {
	shard *cataloged
	place int
	print uint64
}

func (b *catalogBatch) add(place int, c *state.Context) {
	if c.Corrupt() {
		return // its row is better than its stand-in
	}
	v := &b.view
	c.View(v)
	defer v.Reset()
	for place >= len(b.shard.prints) {
		b.shard.prints = append(b.shard.prints, 0)
	}
	mark := b.catalog.fingerprint(v)
	if b.shard.prints[place] == mark || v.Ext.Born != 0 && b.catalog.cfg.Node.ArchiveHasPurged(c.ID()) {
		return
	}
	status := "active"
	if v.Ext.Tombstoned {
		status = "tombstoned"
	}
	b.prints = append(b.prints, rowPrint{b.shard, place, mark})
	b.rows = append(b.rows, ContextRow{
		ID: c.ID(), Metadata: bytes.Clone(v.Ext.Metadata), Status: status, // c must not be kept
		CreatedMs: v.CreatedMs(), UpdatedMs: v.UpdatedMs, LastSeq: v.Last,
		HasTTL: listsTTL(v), TTLSeconds: v.Ext.TTLSeconds,
	})
}

// listsTTL reports whether rows may have the TTL. While an older node may lead the shard, it would
// update a row and leave an outdated TTL in it.
func listsTTL(v *state.View) bool { return v.Rules() >= state.RulesTally }

// fingerprint returns a hash of all that may change in a row.
func (c *Catalog) fingerprint(v *state.View) uint64 {
	var h maphash.Hash
	h.SetSeed(c.seed)
	_, _ = h.Write(v.Ext.Metadata) // never fails
	var rest [25]byte
	binary.LittleEndian.PutUint64(rest[:], v.Last)
	binary.LittleEndian.PutUint64(rest[8:], uint64(v.UpdatedMs))
	if v.Ext.Tombstoned {
		rest[16] = 1
	}
	if listsTTL(v) {
		binary.LittleEndian.PutUint64(rest[17:], v.Ext.TTLSeconds+1)
	}
	_, _ = h.Write(rest[:])
	return h.Sum64() | 1
}

// put stores the rows, and empties b.
func (b *catalogBatch) put(ctx context.Context) error {
	for from := 0; from < len(b.rows); {
		to, size := from, 0
		for ; to < len(b.rows) && to-from < catalogRows && size < catalogBytes; to++ {
			size += len(b.rows[to].Metadata)
		}
		if err := b.catalog.cfg.Store.PutContexts(ctx, b.rows[from:to]); err != nil {
			return err
		}
		for _, p := range b.prints[from:to] {
			p.shard.prints[p.place] = p.print
		}
		from = to
	}
	b.rows, b.prints = nil, nil
	return nil
}
