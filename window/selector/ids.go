package selector

// idList is an ordered list of call ids, which may repeat. Finding and removing an id take constant
// time, since one step may have tens of thousands of calls. The zero value is empty. A short list
// allocates nothing once it has grown.
type idList struct {
	entries []idEntry
	first   int // entries before it are removed
	count   int // of entries that are not removed
	// chains has the first and last entry of each id. It is nil while the list is short.
	chains map[uint64]idChain
}

type idEntry struct {
	id      uint64
	next    int // the next entry with this id, 0 if there is none; only with chains
	removed bool
}

type idChain struct{ first, last int }

// shortList is the length up to which a search is faster than a map.
const shortList = 32

func (l *idList) reset() { *l = idList{entries: l.entries[:0]} }

func (l *idList) len() int { return l.count }

func (l *idList) add(id uint64) {
	l.entries = append(l.entries, idEntry{id: id})
	l.count++
	switch {
	case l.chains != nil:
		l.link(len(l.entries) - 1)
	case len(l.entries) > shortList:
		l.chains = map[uint64]idChain{}
		for i := range l.entries {
			if !l.entries[i].removed {
				l.link(i)
			}
		}
	}
}

// link puts entry i at the end of the chain of its id.
func (l *idList) link(i int) {
	id := l.entries[i].id
	chain, known := l.chains[id]
	if known {
		l.entries[chain.last].next = i
	} else {
		chain.first = i
	}
	chain.last = i
	l.chains[id] = chain
}

// find returns the index of the first entry with this id, -1 if there is none.
func (l *idList) find(id uint64) int {
	if l.chains != nil {
		if chain, known := l.chains[id]; known {
			return chain.first
		}
		return -1
	}
	for i := l.first; i < len(l.entries); i++ {
		if e := &l.entries[i]; e.id == id && !e.removed {
			return i
		}
	}
	return -1
}

func (l *idList) has(id uint64) bool { return l.find(id) >= 0 }

// remove removes the first occurrence of id, and reports whether there was one.
func (l *idList) remove(id uint64) bool {
	i := l.find(id)
	if i < 0 {
		return false
	}
	l.count--
	if l.count == 0 {
		l.reset()
		return true
	}
	l.entries[i].removed = true
	if next := l.entries[i].next; next > 0 {
		l.chains[id] = idChain{first: next, last: l.chains[id].last}
	} else {
		delete(l.chains, id)
	}
	for l.entries[l.first].removed { // count says that one is left
		l.first++
	}
	return true
}

// removeOldest removes the first id of the list, and reports whether there was one.
func (l *idList) removeOldest() bool {
	return l.count > 0 && l.remove(l.entries[l.first].id)
}

// all yields the ids in order.
func (l *idList) all(yield func(id uint64) bool) {
	for i := l.first; i < len(l.entries); i++ {
		if e := &l.entries[i]; !e.removed && !yield(e.id) {
			return
		}
	}
}
