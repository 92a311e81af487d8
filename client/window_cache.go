package client

import (
	"bytes"
	lru "container/list"
	"sync"
)

const (
	// defaultWindowCacheBytes holds about 80 windows of 100,000 tokens.
	defaultWindowCacheBytes = 32 << 20
	// heldOverhead is what a window or a message takes in the cache beside its JSON.
	heldOverhead = 128
)

// windowKey names a window in the cache. The other options of a read need not be part of it: the
// server compares the messages themselves, and resends those that differ.
type windowKey struct{ conversation, format string }

// heldWindow is a window whose id the client sends as "since". It never changes, and callers get
// copies of its messages, so concurrent reads can share it.
type heldWindow struct {
	key      windowKey
	id       string
	messages []Message
	size     int
}

// windowCache holds the windows that were read last.
type windowCache struct {
	mu      sync.Mutex
	entries map[windowKey]*lru.Element
	used    lru.List // of *heldWindow, the most recently stored first
	size    int
}

// get returns an empty window if the cache has none.
func (c *windowCache) get(key windowKey) *heldWindow {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[key]; e != nil {
		return e.Value.(*heldWindow)
	}
	return &heldWindow{key: key}
}

// put stores a window, and evicts the oldest ones beyond limit bytes.
func (c *windowCache) put(w *heldWindow, limit int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if e := c.entries[w.key]; e != nil {
		c.remove(e)
	}
	if w.size > limit { // it would evict all others, and still not fit
		return
	}
	if c.entries == nil {
		c.entries = map[windowKey]*lru.Element{}
	}
	c.entries[w.key] = c.used.PushFront(w)
	c.size += w.size
	for c.size > limit {
		c.remove(c.used.Back())
	}
}

func (c *windowCache) remove(e *lru.Element) {
	w := c.used.Remove(e).(*heldWindow)
	delete(c.entries, w.key)
	c.size -= w.size
}

// forget drops the windows of a conversation, so that purged text does not stay in memory.
func (c *windowCache) forget(conversation string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, e := range c.entries {
		if key.conversation == conversation {
			c.remove(e)
		}
	}
}

// clear drops all windows.
func (c *windowCache) clear() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.entries, c.size = nil, 0
	c.used.Init()
}

// next returns the window that keeps the first messages of w, followed by added.
func (w *heldWindow) next(id string, kept int, added []Message) *heldWindow {
	next := &heldWindow{key: w.key, id: id, size: heldOverhead + len(w.key.conversation) + len(id)}
	next.messages = make([]Message, 0, kept+len(added))
	next.messages = append(next.messages, w.messages[:kept]...)
	next.messages = append(next.messages, added...)
	for i := range next.messages {
		next.size += heldOverhead + len(next.messages[i].JSON)
	}
	return next
}

// copyMessages returns messages that share no memory with the cache.
func (w *heldWindow) copyMessages() []Message {
	copies := make([]Message, len(w.messages))
	for i, m := range w.messages {
		m.JSON = bytes.Clone(m.JSON)
		copies[i] = m
	}
	return copies
}
