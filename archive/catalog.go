package archive

import (
	"bytes"
	"context"
	"slices"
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
	// OutdatedContexts returns the indexes of the rows that the table lacks, or has with another status,
	// UpdatedMs, LastSeq or TTL. It reaches the table even without rows.
	OutdatedContexts(ctx context.Context, rows []ContextRow) ([]int, error)
}

// CatalogNode is what a Catalog needs of a shard.Node.
type CatalogNode interface {
	Leads(group uint32) bool
	State(shard uint32) *state.Machine
	Index(shard uint32) ([]state.IndexEntry, state.Code)
	Header(shard, place uint32) (*state.Context, state.Code)
	BeginSending() (end func())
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
	// catalogRows bounds one PutContexts, which also ends with the row that reaches catalogBytes of
	// metadata.
	catalogRows, catalogBytes = 500, 4 << 20
	// catalogPause bounds how long scanShare keeps the table from the next update.
	catalogPause = time.Minute
)

// Catalog keeps the table of contexts up to date with the shards that this node leads. It is apart
// from the Archiver, so that nothing that is wrong with the table keeps messages from the archive.
//
// A new leader compares the index of its shard with the table, and then follows the changes. So it reads
// the record of an idle context only to write its row.
type Catalog struct {
	cfg    CatalogConfig
	failed bool // the last update has
	shards [state.Shards]cataloged
	forget atomic.Bool // the table may lack rows that shards tells of

	loaded [state.Shards]atomic.Bool // see Loaded
	wake   chan struct{}             // an element of loaded was set
}

// Loaded is Config.OnLoad. Run then updates these shards at once: by the next interval their contexts
// may have left memory, and would be read a second time. Any goroutine.
func (c *Catalog) Loaded(shards []uint32) {
	for _, shard := range shards {
		c.loaded[shard].Store(true)
	}
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Forget has the next update compare all rows, since the store has lost some. Any goroutine.
func (c *Catalog) Forget() { c.forget.Store(true) }

// cataloged is what the table has of a shard, as far as this node knows.
type cataloged struct {
	compared bool     // with the table; otherwise the other fields are empty
	hasTTL   bool     // listsTTL at that time
	through  uint64   // the changes up to this entry of the log are in the table, or in pending
	pending  []uint32 // places of the contexts whose rows have to be written
}

// NewCatalog returns a Catalog that does nothing until Run or Update.
func NewCatalog(cfg CatalogConfig) *Catalog {
	return &Catalog{cfg: cfg, wake: make(chan struct{}, 1)}
}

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
			err = c.Update(ctx)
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
		if !c.followLoads(ctx, wait, ready) {
			return
		}
	}
}

// followLoads serves Loaded for the time between two updates. It returns false if ctx is done.
func (c *Catalog) followLoads(ctx context.Context, wait time.Duration, hasTable bool) bool {
	due := time.After(wait)
	takeLoaded := func(shard uint32) bool { return c.loaded[shard].Swap(false) }
	for {
		select {
		case <-ctx.Done():
			return false
		case <-due:
			return true
		case <-c.wake:
		}
		// The next update retries a failure, and reports it.
		if hasTable && !c.failed {
			c.failed = c.updateShards(ctx, takeLoaded) != nil
		}
	}
}

// Update stores the contexts that have changed since the last call. The shards share their batches,
// since each one is a commit.
func (c *Catalog) Update(ctx context.Context) error {
	if c.failed {
		// Nothing is read for a table that is still unreachable.
		if _, err := c.cfg.Store.OutdatedContexts(ctx, nil); err != nil {
			return err
		}
	}
	if c.forget.CompareAndSwap(true, false) {
		clear(c.shards[:])
	}
	err := c.updateShards(ctx, func(uint32) bool { return true })
	c.failed = err != nil
	return err
}

func (c *Catalog) updateShards(ctx context.Context, isDue func(shard uint32) bool) error {
	defer c.cfg.Node.BeginSending()()
	var b catalogBatch
	defer b.giveBack()
	for shard := range uint32(state.Shards) {
		if err := ctx.Err(); err != nil {
			return err
		}
		if !c.cfg.Node.Leads(shard) {
			c.shards[shard] = cataloged{}
			continue
		}
		if !isDue(shard) {
			continue
		}
		if err := c.findChanges(ctx, shard); err != nil {
			return err
		}
		if err := c.writePending(ctx, shard, &b); err != nil {
			return err
		}
	}
	return b.put(ctx, c.cfg.Store)
}

// findChanges brings the pending contexts of a shard up to date.
func (c *Catalog) findChanges(ctx context.Context, shard uint32) error {
	s, m := &c.shards[shard], c.cfg.Node.State(shard)
	newest := m.Newest() // before the contexts: later changes count as not seen
	hasTTL := listsTTL(m.Rules())
	if s.compared && s.hasTTL == hasTTL && s.through <= newest {
		if s.through < newest {
			s.pending = append(s.pending, m.ChangedAfter(s.through)...)
			slices.Sort(s.pending)
			s.pending = slices.Compact(s.pending)
			s.through = newest
		}
		return nil
	}
	*s = cataloged{}
	entries, code := c.cfg.Node.Index(shard)
	if code != state.CodeOK {
		return nil // the state was replaced: the next update has it
	}
	pending, err := c.outdated(ctx, entries, hasTTL)
	if err == nil {
		*s = cataloged{compared: true, hasTTL: hasTTL, through: newest, pending: pending}
	}
	return err
}

// outdated returns the places of the entries whose rows have to be written. The index has no metadata,
// but a change of them moves UpdatedMs.
func (c *Catalog) outdated(ctx context.Context, entries []state.IndexEntry, hasTTL bool) (places []uint32, err error) {
	var idle []*state.IndexEntry
	for i := range entries {
		if e := &entries[i]; e.Idle {
			idle = append(idle, e)
		} else {
			// It costs no read, and the previous leader may have seen only one of two changes in a millisecond.
			places = append(places, e.Place)
		}
	}
	for part := range slices.Chunk(idle, catalogRows) {
		rows := make([]ContextRow, len(part))
		for i, e := range part {
			rows[i] = ContextRow{
				ID: e.ID, Status: statusOf(e.Tombstoned), UpdatedMs: e.UpdatedMs, LastSeq: e.Last,
				HasTTL: hasTTL, TTLSeconds: e.TTLSeconds,
			}
		}
		found, err := c.cfg.Store.OutdatedContexts(ctx, rows)
		if err != nil {
			return nil, err
		}
		for _, i := range found {
			places = append(places, part[i].Place)
		}
	}
	return places, nil
}

// writePending moves the pending contexts of a shard to b, which it stores whenever that is full.
func (c *Catalog) writePending(ctx context.Context, shard uint32, b *catalogBatch) error {
	s := &c.shards[shard]
	places := s.pending
	s.pending = nil
	for i, place := range places {
		row, later := c.readRow(shard, place)
		if later {
			s.pending = append(s.pending, place)
		} else if row != nil {
			b.add(row, rowOrigin{s, place})
		}
		if len(b.rows) < catalogRows && b.bytes < catalogBytes {
			continue
		}
		if err := b.put(ctx, c.cfg.Store); err != nil {
			s.pending = append(s.pending, places[i+1:]...)
			return err
		}
	}
	return nil
}

// readRow returns the row of a context, or nil. later says that the next update should try again.
func (c *Catalog) readRow(shard, place uint32) (_ *ContextRow, later bool) {
	m := c.cfg.Node.State(shard)
	if m.AwaitsArchive(place) {
		return nil, true // the archiver is going to load it, and one read serves both
	}
	header, code := c.cfg.Node.Header(shard, place)
	if code != state.CodeOK {
		return nil, true
	}
	if header == nil || header.Corrupt() {
		return nil, false // it was purged, or its row is better than its stand-in
	}
	var v state.View
	header.View(&v)
	if awaitsPurge(m, &v) {
		return nil, true
	}
	return &ContextRow{
		ID: v.ID(), Metadata: bytes.Clone(v.Ext.Metadata), Status: statusOf(v.Ext.Tombstoned),
		CreatedMs: v.CreatedMs(), UpdatedMs: v.UpdatedMs, LastSeq: v.Last,
		HasTTL: listsTTL(v.Rules()), TTLSeconds: v.Ext.TTLSeconds,
	}, false
}

// statusOf returns ContextRow.Status.
func statusOf(tombstoned bool) string {
	if tombstoned {
		return "tombstoned"
	}
	return "active"
}

// listsTTL reports whether rows may have the TTL. While an older node may lead the shard, it would
// update a row and leave an outdated TTL in it.
func listsTTL(rules uint32) bool { return rules >= state.RulesTally }

// catalogBatch is rows that the table lacks.
type catalogBatch struct {
	rows    []ContextRow
	origins []rowOrigin // one for each row
	bytes   int         // of metadata
}

// rowOrigin names the context of a row.
type rowOrigin struct {
	shard *cataloged
	place uint32
}

func (b *catalogBatch) add(row *ContextRow, origin rowOrigin) {
	b.rows = append(b.rows, *row)
	b.origins = append(b.origins, origin)
	b.bytes += len(row.Metadata)
}

// put stores the rows, and empties b.
func (b *catalogBatch) put(ctx context.Context, store ContextStore) error {
	if len(b.rows) == 0 {
		return nil
	}
	if err := store.PutContexts(ctx, b.rows); err != nil {
		return err
	}
	*b = catalogBatch{}
	return nil
}

// giveBack makes the rows that were not stored pending again.
func (b *catalogBatch) giveBack() {
	for _, o := range b.origins {
		o.shard.pending = append(o.shard.pending, o.place)
	}
}
