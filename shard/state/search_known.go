package state

import "bytes"

// Incarnation is equal for two views if they show the same context on the same machine. Until the
// cache is told to Forget the context, each seq has the same bytes in both.
type Incarnation struct {
	of      *shared
	ordinal uint32
}

// Incarnation returns that of the context that v shows.
func (v *View) Incarnation() Incarnation { return Incarnation{v.ctx.of, v.ctx.ordinal} }

// Revision names one state of a context. Search knows it without reading the context.
type Revision struct {
	Incarnation
	entry uint64 // of the catalog
}

// Revision returns the state that a view of ListQuery.Describe shows, or an older one.
func (v *View) Revision() Revision { return Revision{v.Incarnation(), v.entry} }

// Idle describes a context whose messages Search would have to read from disk.
type Idle struct {
	ID       string
	Cache    Cache
	Revision Revision
}

// WithoutMessages returns a context for ListQuery.Known, and its memory. It has the header, the
// status, the metadata and the live view of v.
func (v *View) WithoutMessages() (c *Context, size int) {
	// The metadata of a copy may be a part of its whole record.
	ext := &Ext{Config: defaultConfig(), Metadata: bytes.Clone(v.Ext.Metadata), Edits: v.Ext.Edits, Tombstoned: v.Ext.Tombstoned}
	c = &Context{id: v.ctx.id, ordinal: v.ctx.ordinal, of: v.ctx.of, createdMs: v.ctx.createdMs, placeholder: true}
	_ = c.log.RestoreHeader(v.Header, ext) // a published header is valid
	return c, int(contextBytes + extBytes(ext))
}

// beforeRead is what Search notes of a context before any read of it begins.
type beforeRead struct {
	entry    uint64
	removals uint64   // as in View
	known    *Context // from ListQuery.Known
}

// noteBeforeReads returns a beforeRead for each candidate.
func (q *ListQuery) noteBeforeReads(found []candidate) []beforeRead {
	notes := make([]beforeRead, len(found))
	if q.Describe == nil {
		return notes
	}
	for i, c := range found {
		m, note := c.m, &notes[i]
		note.removals = m.removals.Load() + 1
		note.entry = m.catalog.chunk(c.ordinal).entry[c.ordinal%chunkContexts].Load()
		inMemory := m.contexts.live(c.ordinal).Load().covers(AllMessages)
		// Only a read tells which contexts of a damaged shard are corrupt.
		if q.Known == nil || inMemory || m.parking.damaged.Load() {
			continue
		}
		revision := Revision{Incarnation{&m.shared, c.ordinal}, note.entry}
		note.known = q.Known(Idle{ID: string(m.catalog.id(c.ordinal)), Cache: m.cache, Revision: revision})
	}
	return notes
}

// view fills v with the context that was read.
func (b *beforeRead) view(c *Context, v *View) {
	c.View(v)
	v.entry = b.entry
	// A copy does not show a purge that came during its read.
	v.removals = min(v.removals, b.removals)
}
