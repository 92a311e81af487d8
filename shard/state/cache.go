package state

// Cache holds what reads derive from the messages of contexts. It is no part of the state.
type Cache interface {
	// Forget drops what it has of a context. Any goroutine.
	Forget(id string)
	// Shrink is Forget, but may keep what it has derived from single messages of the log.
	Shrink(id string)
}

// UseCache gives reads of the machine's contexts a cache. Call it before the machine is shared.
func (m *Machine) UseCache(cache Cache) { m.cache = cache }

// StopCaching keeps the reads in flight from adding to the cache. Call it before clearing the cache
// for the machine that replaces m.
func (m *Machine) StopCaching() { m.removals.Or(cachingStopped) }

// cachingStopped is a bit of shared.removals.
const cachingStopped = 1 << 63

// MayCache reports whether it is certain that no text of v has been purged. It turns false before
// the cache is told to Forget that text. v is no Preview.
func (v *View) MayCache() bool {
	now := v.ctx.of.removals.Load()
	return v.removals == now+1 && now&cachingStopped == 0
}

// Cache returns the cache of the context, nil if there is none.
func (v *View) Cache() Cache {
	if v.ctx.of == nil {
		return nil
	}
	return v.ctx.of.cache
}

// ForgetOutdated follows each addition to the cache that was derived from v. An edit, a purge or an
// eviction since v was taken found nothing to drop yet.
func (v *View) ForgetOutdated() {
	of := v.ctx.of
	if of.previewOf != nil {
		of.previewOf.ForgetOutdated()
		return
	}
	var now View
	v.ctx.View(&now)
	if now.Ext == v.Ext && !v.ctx.Replaced() && of.removals.Load()&cachingStopped == 0 {
		return
	}
	if v.MayCache() {
		of.cache.Shrink(v.ID())
	} else {
		of.cache.Forget(v.ID())
	}
}

// removalsSeen returns View.removals.
func (c *Context) removalsSeen() uint64 {
	if c.of == nil {
		return 0
	}
	seen := c.of.removals.Load() + 1
	if c.Replaced() {
		return 0 // it does not show the purges since its eviction
	}
	return seen
}

// shrink drops the bodies that a context no longer has, and what the cache has of its window.
func (m *Machine) shrink(ctx *Context) {
	m.evictBodies(ctx, 0)
	if m.cache != nil {
		m.cache.Shrink(ctx.id)
	}
}

// forgetRemoved drops from the caches any text that the command at hand may have removed.
func (m *Machine) forgetRemoved(ctx *Context) {
	switch m.cmd.kind {
	case kindAppend, kindAckArchived, kindReportUsage, kindPatchMetadata, kindClaim, kindPut, kindStopDraft, kindHoldTTL:
	case kindEdit:
		if !ctx.log.Ext().Edited.onlyAppended() {
			m.shrink(ctx) // the log keeps its messages
		}
	case kindSummarize:
		m.shrink(ctx)
	default:
		m.evictBodies(ctx, 0)
		m.removals.Add(1)
		if m.cache != nil {
			m.cache.Forget(ctx.id)
		}
	}
}

// StoredLast returns the newest seq that the context really has. A Preview shows later ones, which
// other messages may get in the end.
func (v *View) StoredLast() uint64 {
	if of := v.ctx.of; of != nil && of.previewOf != nil {
		return of.previewOf.StoredLast() // which may be a preview too
	}
	return v.Last
}
