package state

import (
	"cmp"
	"unsafe"
)

// ttls knows the contexts that are to be purged some time after their last write (Ext.TTLSeconds),
// so that nobody has to look at all others. It is derived from them, and each replica has its own.
// It belongs to the loop.
//
// A write moves the moment on, and the list is not told: it holds a moment that is not too late,
// and looks again when that has come. Of a context on disk it cannot tell more; then the command
// that purges it does (flagExpired).
type ttls struct {
	chunks []ttlChunk // by ordinal / chunkContexts
	used   int64      // chunks with a TTL
}

// ttlTimes are the times at which the contexts of a chunk are due, in Unix ms; 0: never.
type ttlTimes [chunkContexts]int64

type ttlChunk struct {
	due   *ttlTimes // nil: none has a TTL
	first int64     // none is due earlier
}

// dueAt returns the time of a context that has one.
func (t *ttls) dueAt(ordinal uint32) int64 {
	return t.chunks[ordinal/chunkContexts].due[ordinal%chunkContexts]
}

func (t *ttls) set(ordinal uint32, due int64) {
	for len(t.chunks) <= int(ordinal/chunkContexts) {
		t.chunks = append(t.chunks, ttlChunk{first: Never})
	}
	c := &t.chunks[ordinal/chunkContexts]
	if c.due == nil {
		c.due = new(ttlTimes)
		t.used++
	}
	c.due[ordinal%chunkContexts] = due
	c.first = min(c.first, due)
}

func (t *ttls) remove(ordinal uint32) {
	k := int(ordinal / chunkContexts)
	if k >= len(t.chunks) || t.chunks[k].due == nil {
		return
	}
	c := &t.chunks[k]
	c.due[ordinal%chunkContexts] = 0
	if *c.due == (ttlTimes{}) {
		*c = ttlChunk{first: Never}
		t.used--
	}
}

// review replaces each time up to nowMs by the result of correct, and returns a time before which no
// context is due.
func (t *ttls) review(nowMs int64, correct func(ordinal uint32, due int64) int64) (next int64) {
	next = Never
	for k := range t.chunks {
		c := &t.chunks[k]
		if c.due != nil && c.first <= nowMs {
			c.first = Never
			for i, due := range c.due {
				if due != 0 && due <= nowMs {
					c.due[i] = correct(uint32(k*chunkContexts+i), due)
				}
				c.first = min(c.first, cmp.Or(c.due[i], Never))
			}
		}
		next = min(next, c.first)
	}
	return next
}

func (t *ttls) bytes() int64 {
	return int64(cap(t.chunks))*int64(unsafe.Sizeof(ttlChunk{})) + t.used*int64(unsafe.Sizeof(ttlTimes{}))
}
