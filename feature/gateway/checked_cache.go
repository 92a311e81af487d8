package gateway

import (
	"slices"
	"unsafe"

	"github.com/fastpaca/context-store/internal/lru"
)

const (
	// checkedCacheBytes bounds the checkedCache of a node of quota.FullSize.
	checkedCacheBytes = 8 << 20
	// checkedListBytes is about what a list takes in the cache, beside its messages.
	checkedListBytes = 128
)

// checkedCache has the messages of the newest request of each conversation. The zero value keeps nothing.
type checkedCache struct {
	maxBytes int
	lists    lru.Cache[uint64, []checkedMessage]
}

// get returns what put has stored, or nil. The caller must not change it.
func (c *checkedCache) get(key uint64) []checkedMessage {
	list, _ := c.lists.Get(key)
	return list
}

// put stores a copy of a list, unless that would take over half of the cache.
func (c *checkedCache) put(key uint64, list []checkedMessage) {
	list = slices.Clone(list)
	size := checkedListBytes + cap(list)*int(unsafe.Sizeof(checkedMessage{}))
	if size <= c.maxBytes/2 {
		c.lists.Put(key, list, size, int64(c.maxBytes))
	}
}
