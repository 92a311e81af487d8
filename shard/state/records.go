package state

import "github.com/fastpaca/context-store/shard/history"

// Records are the records of the cold tier that a machine can still ask for. Its methods are for the
// goroutine of Apply.
type Records struct{ m *Machine }

// Records returns those of m.
func (m *Machine) Records() Records { return Records{m} }

// of returns the place of a context's own record, and the pieces that it needs. Under parking.mu.
func (r Records) of(ordinal uint32) (at place, pieces history.Refs) {
	c := r.m.contexts.live(ordinal).Load()
	at = r.m.contexts.seat(ordinal).place
	if c != nil {
		at = c.home
	}
	partial := c != nil && (c.isHead() || c.hasBodies.Load()) // it needs its pieces after a change, too
	if at.cold() || partial {
		pieces = r.m.parking.pieces.Of(ordinal)
	}
	return at, pieces
}

// Has reports whether ref is one of them.
func (r Records) Has(ref history.Ref) bool {
	r.m.parking.mu.Lock()
	defer r.m.parking.mu.Unlock()
	if ref.Ordinal >= r.m.Places() {
		return false // it has come with a transfer that was not installed
	}
	at, pieces := r.of(ref.Ordinal)
	return at.sum == ref.Sum || pieces.Has(ref)
}

func (r Records) all() (refs history.Refs) {
	r.m.parking.mu.Lock()
	defer r.m.parking.mu.Unlock()
	r.m.contexts.eachPlace(func(ordinal uint32, _ *Context) {
		at, pieces := r.of(ordinal)
		if at.cold() {
			refs = append(refs, at.ref(ordinal))
		}
		refs = append(refs, pieces...)
	})
	return history.SortRefs(refs)
}
