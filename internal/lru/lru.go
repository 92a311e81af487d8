// Package lru is a cache that is bounded by the total size of its values. hashicorp/golang-lru
// keeps the order, but can bound only their number.
package lru

import (
	"math"
	"sync"

	"github.com/hashicorp/golang-lru/v2/simplelru"
)

// Cache keeps the most recently used values. The zero value is ready for use by any goroutine.
type Cache[K comparable, V any] struct {
	// OnRemove, if set, gets each value that is evicted, replaced or removed. It must not use the cache.
	OnRemove func(V)

	mu      sync.Mutex
	entries *simplelru.LRU[K, entry[V]]
	size    int64
}

type entry[V any] struct {
	value V
	size  int
}

// lock locks c, and creates its entries at the first use.
func (c *Cache[K, V]) lock() {
	c.mu.Lock()
	if c.entries == nil {
		c.entries, _ = simplelru.NewLRU(math.MaxInt, c.removed) // it fails only for a length below 1
	}
}

func (c *Cache[K, V]) removed(_ K, e entry[V]) {
	c.size -= int64(e.size)
	if c.OnRemove != nil {
		c.OnRemove(e.value)
	}
}

// Get returns the value of a key, and counts that as a use.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	c.lock()
	defer c.mu.Unlock()
	e, ok := c.entries.Get(key)
	return e.value, ok
}

// Put stores a value, and evicts the least recently used ones until the sizes add up to at most
// limit. The new value always stays, also if it is larger than limit.
func (c *Cache[K, V]) Put(key K, value V, size int, limit int64) {
	c.lock()
	defer c.mu.Unlock()
	if old, ok := c.entries.Peek(key); ok {
		c.removed(key, old) // the library does not report a replaced value
	}
	c.entries.Add(key, entry[V]{value, size})
	c.size += int64(size)
	for c.size > limit && c.entries.Len() > 1 {
		c.entries.RemoveOldest()
	}
}

// Remove drops the value of a key.
func (c *Cache[K, V]) Remove(key K) {
	c.lock()
	defer c.mu.Unlock()
	c.entries.Remove(key)
}

// RemoveFunc drops the values that match.
func (c *Cache[K, V]) RemoveFunc(match func(V) bool) {
	c.lock()
	defer c.mu.Unlock()
	for _, key := range c.entries.Keys() {
		if e, _ := c.entries.Peek(key); match(e.value) {
			c.entries.Remove(key)
		}
	}
}

// Size returns the sum of the sizes.
func (c *Cache[K, V]) Size() int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.size
}
