package state

import (
	"sync"
	"sync/atomic"
)

// holdSlots is how many counters the contexts of a shard share. A hold also delays the eviction of the
// other contexts of its slot.
const holdSlots = 64

// Holds keeps in memory what the commands in flight will need, so that no eviction comes between their
// Preload and their Apply. It goes by the hash of the id, and so needs no lookup. A nil Holds has none.
type Holds struct {
	slots [holdSlots]holdSlot

	mu       sync.Mutex // held during an eviction
	evicting atomic.Bool
}

// holdSlot counts commands by their bodyNeed.
type holdSlot [bodyNeeds]atomic.Int32

// Hold is that of one command. The zero value holds nothing.
type Hold struct{ count *atomic.Int32 }

// UseHolds has evictions respect h. Call it before the machine is shared.
func (m *Machine) UseHolds(h *Holds) { m.holds = h }

// slot uses the high bits of a hash, since the low ones choose the shard.
func (h *Holds) slot(hash uint64) *holdSlot { return &h.slots[hash>>32%holdSlots] }

// Take returns the hold of an encoded command. Call it before NeedsLoad or Preload. Any goroutine.
func (h *Holds) Take(cmd []byte) Hold {
	id := CommandID(cmd)
	if id == nil {
		return Hold{}
	}
	count := &h.slot(hash64(id))[bodyNeedOf(cmd)]
	count.Add(1)
	if h.evicting.Load() {
		// That eviction may have missed the hold, so the caller has to see its result.
		h.mu.Lock()
		defer h.mu.Unlock()
	}
	return Hold{count}
}

// Release ends h. A second call does nothing.
func (h *Hold) Release() {
	if h.count != nil {
		h.count.Add(-1)
		h.count = nil
	}
}

// of reports whether a command holds the context with this hash, and the greatest need among those that do.
func (h *Holds) of(hash uint64) (need bodyNeed, held bool) {
	if h == nil {
		return needsNoBody, false
	}
	slot := h.slot(hash)
	for i := range slot {
		if slot[i].Load() > 0 {
			need, held = bodyNeed(i), true
		}
	}
	return need, held
}

// beginEviction makes Take wait until endEviction. In between, the loop looks at the holds, and then evicts.
func (h *Holds) beginEviction() {
	if h != nil {
		h.mu.Lock()
		h.evicting.Store(true)
	}
}

func (h *Holds) endEviction() {
	if h != nil {
		h.evicting.Store(false)
		h.mu.Unlock()
	}
}
