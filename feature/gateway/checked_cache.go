package gateway

import (
	"slices"
	"sync"
	"unsafe"
)

const (
	// checkedCacheBytes bounds the checkedCache of a node of quota.FullSize.
	checkedCacheBytes = 8 << 20
	// checkedListBytes is about what a list takes in a map, beside its messages.
	checkedListBytes = 96
)

// checkedCache has the messages of the newest request of each conversation. It keeps two generations,
// and drops the older one when the newer one has half of maxBytes. The zero value keeps nothing.
type checkedCache struct {
	maxBytes int

	mu           sync.Mutex
	newer, older map[uint64][]checkedMessage
	newerBytes   int
}

// get returns what put has stored, or nil. The caller must not change it.
func (c *checkedCache) get(key uint64) []checkedMessage {
	c.mu.Lock()
	defer c.mu.Unlock()
	if list, ok := c.newer[key]; ok {
		return list
	}
	return c.older[key]
}

// put stores a copy of a list, unless that is larger than a generation.
func (c *checkedCache) put(key uint64, list []checkedMessage) {
	list = slices.Clone(list)
	size := sizeOfList(list)
	generation := c.maxBytes / 2
	if size > generation {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if replaced, ok := c.newer[key]; ok {
		c.newerBytes -= sizeOfList(replaced)
		delete(c.newer, key)
	}
	if c.newer == nil || c.newerBytes+size > generation {
		c.older = c.newer
		c.newer = map[uint64][]checkedMessage{}
		c.newerBytes = 0
	}
	c.newer[key] = list
	c.newerBytes += size
}

func sizeOfList(list []checkedMessage) int {
	return checkedListBytes + cap(list)*int(unsafe.Sizeof(checkedMessage{}))
}
