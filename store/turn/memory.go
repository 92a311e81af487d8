package turn

import "sync"

// maxRemembered is the number of entries that a Memory keeps at least, and half the most.
const maxRemembered = 100_000

// Memory is a map that forgets the entries that have been unused the longest. Its keys are results
// of Key. The zero value is ready for use by any goroutine.
type Memory[V any] struct {
	mu           sync.Mutex
	newer, older map[uint64]V
}

// Get returns what Put has stored, or the zero value.
func (m *Memory[V]) Get(key uint64) V {
	m.mu.Lock()
	defer m.mu.Unlock()
	if value, ok := m.newer[key]; ok {
		return value
	}
	value, ok := m.older[key]
	if ok {
		m.put(key, value)
	}
	return value
}

// Put stores a value.
func (m *Memory[V]) Put(key uint64, value V) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.put(key, value)
}

func (m *Memory[V]) put(key uint64, value V) {
	if m.newer == nil || len(m.newer) >= maxRemembered {
		m.newer, m.older = map[uint64]V{}, m.newer
	}
	m.newer[key] = value
}
