package state

import (
	"bytes"
	"errors"
	"fmt"
)

// audit describes a whole shard at the beginning of a capture. It does not look at the marks, so it shows
// a change that has left none. It is for tests (PartOptions.Audit).
type audit struct{ places []auditedPlace }

type auditedPlace struct {
	listing string // see describeListing
	context string // see describeContext; empty if it was not in memory
}

// ErrAudit marks a difference between a snapshot and the state that was captured for it.
var ErrAudit = errors.New("the snapshot differs from the captured state")

func newAudit(m *Machine) *audit {
	m.heads.mu.Lock()
	defer m.heads.mu.Unlock()
	a := &audit{places: make([]auditedPlace, m.Places())}
	for ordinal := range m.Places() {
		a.places[ordinal].listing = describeListing(m, ordinal)
		if c := m.contexts.live(ordinal).Load(); c != nil {
			a.places[ordinal].context = describeContext(c)
		}
	}
	return a
}

// describeListing returns the id at a place and the entry of its last change, or "" if it was purged.
func describeListing(m *Machine, ordinal uint32) string {
	if !m.Exists(ordinal) {
		return ""
	}
	entry := m.catalog.chunk(ordinal).entry[ordinal%chunkContexts].Load()
	entry = max(entry, m.LiveSince()) // snapshots do not have earlier ones
	return fmt.Sprintf("%s at entry %d", m.catalog.id(ordinal), entry)
}

// describeContext returns the state of c without its messages, which may lie elsewhere after a load.
func describeContext(c *Context) string {
	item := c.captured()
	h, x := &item.view.Header, item.view.Ext
	rest := appendKeys(appendMore(bytes.Clone(x.Metadata), x), item.keys)
	return fmt.Sprint(h.Version, h.Last, h.LiveFrom, h.Used, h.Archived, h.UpdatedMs, x.Tombstoned, recordSum(rest))
}

// Audit compares a machine that has loaded the snapshot of c with the state when c began, which must have
// been in parts and with PartOptions.Audit. Errors other than ErrAudit are those of a read.
func (c *Captured) Audit(loaded *Machine) error {
	if int(loaded.Places()) != c.places || !bytes.Equal(loaded.appendPurged(nil), c.purged) {
		return fmt.Errorf("%w: it has other places or receipts", ErrAudit)
	}
	for i, want := range c.plan.audit.places {
		got := auditedPlace{listing: describeListing(loaded, uint32(i))}
		if want.context != "" && got.listing != "" {
			ctx, err := loaded.fetch(uint32(i), HeadOnly, loadCopy)
			if err != nil {
				return err
			}
			got.context = describeContext(ctx)
		}
		if got != want {
			return fmt.Errorf("%w: place %d has %v, and not %v", ErrAudit, i, got, want)
		}
	}
	return nil
}
