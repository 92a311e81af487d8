package purge

import (
	"maps"
	"sync"
	"time"
)

const (
	// bookmarkLife is how long a retry can use a bookmark. A later one starts at the first page.
	bookmarkLife = time.Minute
	// maxBookmarks bounds the bookmarks of a node. Further purges work without one.
	maxBookmarks = 1024
)

// Bookmarks remembers how far the unfinished purges by age have got on this node. Spared contexts
// stay in the list, so each retry would otherwise spend its time on reading them again. The zero
// value is ready for concurrent use.
type Bookmarks struct {
	mu      sync.Mutex
	byBatch map[uint64]bookmark
}

type bookmark struct {
	cursor  string
	expires time.Time
}

// get returns the cursor at which a batch continues, or "".
func (b *Bookmarks) get(batch uint64, now time.Time) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.byBatch, func(_ uint64, m bookmark) bool { return now.After(m.expires) })
	return b.byBatch[batch].cursor
}

// set notes that a batch has finished all pages before cursor, which is "" after the last page.
func (b *Bookmarks) set(batch uint64, cursor string, now time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.byBatch, batch)
	if cursor == "" || len(b.byBatch) >= maxBookmarks {
		return
	}
	if b.byBatch == nil {
		b.byBatch = map[uint64]bookmark{}
	}
	b.byBatch[batch] = bookmark{cursor, now.Add(bookmarkLife)}
}
