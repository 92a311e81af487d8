package state

// What backups and restores need to know of a shard's receipts, so that they bring no purged text back.

// MessagePurges returns the purges of messages or summaries that the shard remembers for an id, of
// any context that has had it, oldest first. Any goroutine.
func (m *Reader) MessagePurges(id []byte) (purges []MessageErasure) {
	e := &m.erasures
	name := eraseName(id)
	e.mu.RLock()
	defer e.mu.RUnlock()
	if e.messages.find(name) == nil {
		return nil
	}
	for _, x := range e.messages.list {
		if x.Context == name {
			purges = append(purges, x)
		}
	}
	return purges
}

// LaterPurges are the purges and expiries of a shard between two of its backups.
type LaterPurges struct {
	requested map[[16]byte]bool // by eraseName; false for an expiry
}

// PurgesAfter returns those of p that came after an earlier state of the shard, which may be empty.
func (p *PortableShard) PurgesAfter(earlier *PortableShard) (LaterPurges, error) {
	later := LaterPurges{requested: map[[16]byte]bool{}}
	if len(p.Purges) == 0 {
		return later, nil
	}
	m, err := RestoreMachine(0, p)
	if err != nil {
		return later, err
	}
	// A restored store reuses the indexes of its original, so the time counts too.
	isLater := func(index uint64, ms int64) bool { return index > earlier.Index || ms > earlier.LastMs }
	for _, x := range m.erasures.list {
		if isLater(x.Index, x.PurgedMs) {
			later.requested[x.Name] = later.requested[x.Name] || x.Requested
		}
	}
	for _, x := range m.erasures.messages.list {
		if isLater(x.Index, x.PurgedMs) {
			later.requested[x.Context] = true
		}
	}
	return later, nil
}

// Find reports whether a context with this id has lost text, and whether a client has asked for that.
func (l LaterPurges) Find(id string) (found, requested bool) {
	if len(l.requested) == 0 {
		return false, false
	}
	requested, found = l.requested[eraseName([]byte(id))]
	return found, requested
}
