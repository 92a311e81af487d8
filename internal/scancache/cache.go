// Package scancache holds values that speed up repeated scans, and decides when one is worth building.
//
// A scan that builds a value takes almost twice as long, so a plain LRU cache would slow down two
// kinds of users: those who come for one turn, and those of a node whose users exceed the cache.
// Two rules protect them:
//
//   - A value is built at the second scan of its id, and only if a value from the first would still
//     be in the cache.
//   - A value that is evicted unused is a debt, and nothing is built until that is paid. Hits pay
//     it quickly, and misses slowly, so that building resumes when the workload changes.
package scancache

import (
	"container/list"
	"hash/maphash"
	"sync"
	"sync/atomic"
)

const (
	// entryBytes is the least that a value or a miss counts. It keeps the record of misses at a few
	// percent of the limit.
	entryBytes = 2048
	// entryShare bounds one value to this part of the limit.
	entryShare = 2
	// missShare is the part of a miss that pays debt. Where no value is ever used, it is the part
	// of the scanned bytes that is still built.
	missShare = 16
	// creditShare bounds the payments in advance to this part of the limit.
	creditShare = 16
)

// Cache is safe for concurrent use. Its values are pointers to immutable data. A nil Cache keeps nothing.
type Cache struct {
	limit   int
	counter *atomic.Int64

	mu      sync.Mutex
	entries map[string]*list.Element
	order   list.List // of *entry, the most recently used first
	bytes   int
	credit  int // negative: a debt
	misses  misses
}

type entry struct {
	id    string
	value any
	bytes int
	used  bool
}

// New returns a cache of at most limit bytes. It adds what it holds to the counter.
func New(limit int64, counter *atomic.Int64) *Cache {
	return &Cache{limit: int(limit), counter: counter, entries: map[string]*list.Element{}}
}

// Get returns the value of an id or nil, and the size up to which a scan should build or extend it.
func (c *Cache) Get(id string) (value any, maxBytes int) {
	if c == nil {
		return nil, 0
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	maxBytes = c.limit/entryShare - entryBytes
	if element := c.entries[id]; element != nil {
		return element.Value.(*entry).value, maxBytes
	}
	if c.credit < 0 || !c.misses.has(id, c.limit) {
		return nil, 0
	}
	return nil, maxBytes
}

// Hit notes that a scan has used the value of an id.
func (c *Cache) Hit(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	element := c.entries[id]
	if element == nil {
		return // it has left during the scan
	}
	c.order.MoveToFront(element)
	e := element.Value.(*entry)
	e.used = true
	c.pay(e.bytes)
}

// Miss notes that a scan has found no value for an id. bytes is about the size of one.
func (c *Cache) Miss(id string, bytes int) {
	if c == nil {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	bytes += entryBytes
	c.misses.add(id, bytes, c.limit)
	c.pay(bytes / missShare)
}

func (c *Cache) pay(bytes int) { c.credit = min(c.credit+bytes, c.limit/creditShare) }

// Swap replaces old, which Get has returned, with value. It does nothing if the id no longer has
// old, or if valid returns false. valid runs under the lock: so if it turns false before a Forget,
// no value gets in after that Forget.
func (c *Cache) Swap(id string, old, value any, bytes int, valid func() bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	bytes += entryBytes
	element := c.entries[id]
	e := &entry{id: id}
	if element != nil {
		e = element.Value.(*entry)
	}
	if e.value != old || bytes > c.limit || !valid() {
		return
	}
	if element == nil {
		c.entries[id] = c.order.PushFront(e)
	}
	e.value = value
	c.resize(e, bytes)
	for c.bytes > c.limit {
		oldest := c.order.Back()
		if evicted := oldest.Value.(*entry); !evicted.used {
			c.credit -= evicted.bytes
		}
		c.remove(oldest)
	}
}

func (c *Cache) resize(e *entry, bytes int) {
	c.counter.Add(int64(bytes - e.bytes))
	c.bytes += bytes - e.bytes
	e.bytes = bytes
}

func (c *Cache) remove(element *list.Element) {
	e := c.order.Remove(element).(*entry)
	delete(c.entries, e.id)
	c.resize(e, 0)
}

// Forget drops the value of an id.
func (c *Cache) Forget(id string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if element := c.entries[id]; element != nil {
		c.remove(element)
	}
}

// Clear drops all values. The next scan of each id counts as its first.
func (c *Cache) Clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, element := range c.entries {
		c.remove(element)
	}
	c.misses = misses{}
}

// misses remembers the ids of recent misses, in two generations. Its clock counts their bytes.
type misses struct {
	// The clock before each id's last miss. The keys are hashes, since a purge would have to remove ids.
	newer, older map[uint64]int64
	clock        int64
	newerSince   int64
}

var seed = maphash.MakeSeed()

func (m *misses) add(id string, bytes, limit int) {
	if m.newer == nil || m.clock-m.newerSince > int64(limit) {
		m.older = m.newer
		m.newer = map[uint64]int64{}
		m.newerSince = m.clock
	}
	m.newer[maphash.String(seed, id)] = m.clock
	m.clock += int64(bytes)
}

// has reports whether an id is among the last limit bytes of misses.
func (m *misses) has(id string, limit int) bool {
	hash := maphash.String(seed, id)
	at, found := m.newer[hash]
	if !found {
		at, found = m.older[hash]
	}
	return found && m.clock-at <= int64(limit)
}
