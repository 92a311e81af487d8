package preview

import (
	"time"

	"github.com/fastpaca/context-store/internal/lru"
	"github.com/fastpaca/context-store/store"
)

const (
	// maxHeldBytes bounds all lists of a node. Beyond it the least recently used are dropped.
	maxHeldBytes = 128 << 20
	// holdTime outlasts most steps. It also bounds how long purged text stays in the memory of
	// a former leader, which no purge reaches.
	holdTime = 5 * time.Minute
)

// Lists holds the lists of recent previews. It is safe for concurrent use.
type Lists struct {
	store *store.Store
	byID  lru.Cache[string, heldList]
}

type heldList struct {
	list   *List
	expiry *time.Timer
}

// NewLists returns an empty Lists. It needs no closing.
func NewLists(s *store.Store) *Lists {
	h := &Lists{store: s}
	h.byID.OnRemove = func(held heldList) { held.expiry.Stop() }
	return h
}

// Hold keeps l in place of the list with the id previous. It stays also if it is larger than the
// bound of a small node.
func (h *Lists) Hold(l *List, previous string) {
	id := l.id // a stopped timer must not keep the list in memory
	expiry := time.AfterFunc(holdTime, func() { h.byID.Remove(id) })
	h.byID.Remove(previous)
	h.byID.Put(id, heldList{l, expiry}, l.bytes, h.store.Memory.Scale(maxHeldBytes))
}

// Forget drops the lists of a context, after a purge in it.
func (h *Lists) Forget(contextID string) {
	h.byID.RemoveFunc(func(held heldList) bool { return held.list.countedFor.id == contextID })
}

// find returns the list with this id, or nil.
func (h *Lists) find(id string) *List {
	held, _ := h.byID.Get(id)
	return held.list
}
