package turn

import "sync"

// maxRemembered is the number of fingerprints that a Memory keeps at least, and half the most.
const maxRemembered = 100_000

// Memory keeps the fingerprints that must outlast the purge of their messages. Unlike Prints, it
// forgets only those that have been unused the longest. It holds no text. The zero value is ready
// for use by any goroutine.
type Memory struct {
	mu           sync.Mutex
	newer, older map[uint64]Print
}

// Get returns what Put has stored, or the zero Print.
func (m *Memory) Get(key uint64) Print {
	m.mu.Lock()
	defer m.mu.Unlock()
	if print, ok := m.newer[key]; ok {
		return print
	}
	print, ok := m.older[key]
	if ok {
		m.put(key, print)
	}
	return print
}

// Put stores a fingerprint.
func (m *Memory) Put(key uint64, print Print) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.put(key, print)
}

func (m *Memory) put(key uint64, print Print) {
	if m.newer == nil || len(m.newer) >= maxRemembered {
		m.newer, m.older = map[uint64]Print{}, m.newer
	}
	m.newer[key] = print
}
