package preview

import (
	"container/list"
	"sync"
	"time"

	"github.com/fastpaca/context-store/store"
)

const (
	// maxHeldBytes bounds all lists of a node. Beyond it the oldest are dropped.
	maxHeldBytes = 128 << 20
	// holdTime outlasts most steps. It also bounds how long purged text stays in the memory of
	// a former leader, which no purge reaches.
	holdTime = 5 * time.Minute
)

// Lists holds the lists of recent previews. It is safe for concurrent use.
type Lists struct {
	store *store.Store

	mu    sync.Mutex
	byID  map[string]*heldList
	order list.List // of ids, oldest first
	bytes int
}

type heldList struct {
	list    *List
	element *list.Element
	expiry  *time.Timer
}

// NewLists returns an empty Lists. It needs no closing.
func NewLists(s *store.Store) *Lists { return &Lists{store: s, byID: map[string]*heldList{}} }

// Hold keeps l in place of the list with the id previous.
func (h *Lists) Hold(l *List, previous string) {
	id := l.id
	expire := func() {
		h.mu.Lock()
		defer h.mu.Unlock()
		h.drop(id)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.drop(previous)
	h.byID[id] = &heldList{list: l, element: h.order.PushBack(id), expiry: time.AfterFunc(holdTime, expire)}
	h.bytes += l.bytes
	// The newest list stays, also if it is larger than the bound of a small node.
	for int64(h.bytes) > h.store.Memory.Scale(maxHeldBytes) && h.order.Len() > 1 {
		h.drop(h.order.Front().Value.(string))
	}
}

// Forget drops the lists of a context, after a purge in it.
func (h *Lists) Forget(contextID string) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for id, held := range h.byID {
		if held.list.countedFor.id == contextID {
			h.drop(id)
		}
	}
}

// find returns the list with this id, or nil.
func (h *Lists) find(id string) *List {
	h.mu.Lock()
	defer h.mu.Unlock()
	if held := h.byID[id]; held != nil {
		return held.list
	}
	return nil
}

// drop forgets a list if it is held. The caller holds h.mu.
func (h *Lists) drop(id string) {
	held := h.byID[id]
	if held == nil {
		return
	}
	held.expiry.Stop()
	h.order.Remove(held.element)
	h.bytes -= held.list.bytes
	delete(h.byID, id)
}
