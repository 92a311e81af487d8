package state

import (
	"sync/atomic"

	"github.com/fastpaca/context-store/shard/history"
)

// contextList is the contexts of a shard in the order of their creation. A context's place in it, its ordinal, is its
// for ever, and empty once the context is purged. One goroutine adds; any may read.
type contextList struct {
	dir atomic.Pointer[[]*contextChunk] // the writer appends behind what readers know
	n   atomic.Uint32

	gaps   []gap // places of purged contexts, in order; writer only
	gone   atomic.Uint32
	empty  *contextChunk // see emptyChunk
	chunks int64         // in dir, other than empty; writer only
}

// chunkContexts make a chunk of 2.5 KiB. Shards with a handful of contexts, of which a node has 256, waste little, and a
// million contexts are some sixteen thousand objects for the garbage collector.
const chunkContexts = 64

// contextChunk is a run of contexts. The pointers come first: the collector looks no further.
type contextChunk struct {
	live [chunkContexts]atomic.Pointer[Context] // nil: its state is on disk only
	seat [chunkContexts]seat
}

// seat is what stays in memory of a context whose state is on disk: 32 bytes, and its pointer and its slot in the
// table.
type seat struct {
	hash  uint64 // immutable
	place        // of the state on disk while there is none in memory; under parking.mu
}

// place is where the encoded state of a context lies. The zero value is nowhere.
type place struct {
	at   uint64 // of the record or its stub in the snapshot; see record_file.go
	size uint64 // of the record in bytes, and above sizeBits its unarchived messages
	sum  uint64 // of a record in the cold tier; 0: it is in the snapshot
}

func (p place) cold() bool                     { return p.sum != 0 }
func (p place) ref(ordinal uint32) history.Ref { return history.Ref{Ordinal: ordinal, Sum: p.sum} }

// A place counts the messages that are in no archive, so that the archiver finds them without the disk.
const (
	sizeBits      = 38                   // 256 GiB
	unarchivedMax = 1<<(64-sizeBits) - 1 // more count as this many, which only the metrics show
)

func (p place) known() bool        { return p.at != 0 }
func (p place) bytes() int64       { return int64(p.size & (1<<sizeBits - 1)) }
func (p place) unarchived() uint64 { return p.size >> sizeBits }

func (p *place) setUnarchived(messages uint64) {
	p.size = uint64(p.bytes()) | min(messages, unarchivedMax)<<sizeBits
}

// len is the number of places, those of purged contexts included.
func (l *contextList) len() int { return int(l.n.Load()) }

func (l *contextList) chunk(ordinal uint32) *contextChunk {
	return (*l.dir.Load())[ordinal/chunkContexts]
}

// live returns where the context with this ordinal is, or nil is while it is on disk.
func (l *contextList) live(ordinal uint32) *atomic.Pointer[Context] {
	return &l.chunk(ordinal).live[ordinal%chunkContexts]
}

func (l *contextList) seat(ordinal uint32) *seat {
	return &l.chunk(ordinal).seat[ordinal%chunkContexts]
}

func (l *contextList) hashOf(ordinal uint32) uint64 { return l.seat(ordinal).hash }

// add puts a context behind all others; c is nil for one that lies at p. Writer only.
func (l *contextList) add(c *Context, hash uint64, p place) (ordinal uint32) {
	ordinal = l.n.Load()
	var chunks []*contextChunk
	if d := l.dir.Load(); d != nil {
		chunks = *d
	}
	if int(ordinal) == len(chunks)*chunkContexts {
		chunks = append(chunks, new(contextChunk))
		l.chunks++
		l.dir.Store(&chunks)
	}
	ch := chunks[ordinal/chunkContexts]
	ch.seat[ordinal%chunkContexts] = seat{hash, p}
	if c != nil {
		c.ordinal = ordinal
		ch.live[ordinal%chunkContexts].Store(c)
	}
	l.n.Store(ordinal + 1) // last: whoever counts it finds it complete
	return ordinal
}

// each calls f for every context, with nil for those on disk, until f returns false. Any goroutine; what is added
// meanwhile may be missed.
func (l *contextList) each(f func(ordinal uint32, c *Context) bool) {
	for i := range l.n.Load() {
		if !f(i, l.live(i).Load()) {
			return
		}
	}
}

// eachPlace is each without some runs, and without the chunks whose contexts were all purged. Writer only.
func (l *contextList) eachPlace(without Runs, f func(ordinal uint32, c *Context)) {
	for i := uint32(0); i < l.n.Load(); i++ {
		if len(without) > 0 && i >= without[0].From {
			i = without[0].To - 1
			without = without[1:]
			continue
		}
		if l.purged(i) {
			i += chunkContexts - 1
			continue
		}
		f(i, l.live(i).Load())
	}
}

// add puts a context that is complete and in memory behind all others. Its bytes are counted
// already.
func (m *Machine) add(ctx *Context) {
	m.contexts.add(ctx, ctx.hash, place{})
	m.catalog.add(ctx.ordinal, ctx.listed())
	m.marks.mark(ctx.ordinal)
	m.watchNew(ctx)
	if ctx.log.Ext().Config.Policy.Summarize {
		m.noteDue(ctx)
	}
	m.table.insert(ctx.ordinal, ctx.hash, m.contexts.hashOf) // last: whoever finds it finds it complete
	m.catalog.newest.Store(max(ctx.entry, m.catalog.newest.Load(), 1))
}

// addAsleep puts a context whose state lies at p behind all others.
func (m *Machine) addAsleep(hash uint64, p place, c *listed) (ordinal uint32) {
	ordinal = m.contexts.add(nil, hash, p)
	m.bytes.Add(seatBytes)
	m.parking.count.Add(1)
	m.parking.bytes.Add(p.bytes())
	m.catalog.add(ordinal, c)
	m.table.insert(ordinal, hash, m.contexts.hashOf)
	m.catalog.newest.Store(max(c.entry, m.catalog.newest.Load(), 1))
	return ordinal
}
