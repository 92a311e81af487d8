package state

import (
	"cmp"
	"slices"
	"sync/atomic"
)

// catalog holds what a filtered list has to know of every context of a shard, also while the state
// of the context is on disk only (parking.go). It is derived: a start and a snapshot from the
// leader build it from the records that they read anyway, and Apply keeps it up to date. One
// goroutine writes; any may read (search.go).
//
// A context takes 36 bytes and its id here, and 8 bytes for each pair of its metadata (pairs.go).
// After the first list by id it takes 4 more (ids.go).
type catalog struct {
	dir atomic.Pointer[[]*catalogChunk] // the writer appends behind what readers know
	// newest is the entry of the log that changed a context last. All that belongs to it is there.
	newest atomic.Uint64
	n      atomic.Uint32
	pairs  pairIndex
	ids    idOrder
	bytes  atomic.Int64

	empty *catalogChunk // see emptyChunk

	old, now []uint32 // scratch of the writer
}

// catalogChunk is the part of the catalog that belongs to a contextChunk.
type catalogChunk struct {
	ids     atomic.Pointer[[]byte]       // one behind the other, and room for more
	changed [chunkContexts]atomic.Uint64 // updated_at in Unix ms << 1 | tombstonedBit
	created [chunkContexts]int64         // in Unix ms
	message [chunkContexts]atomic.Int64  // View.MessageMs
	entry   [chunkContexts]atomic.Uint64 // of the log that changed it last
	newest  atomic.Uint64                // of entry
	end     [chunkContexts]uint16        // of each id in ids
}

const (
	tombstonedBit  = 1
	removedWord    = 1<<64 - 1 // in changed: there is no such context any more
	catalogBytes   = 28        // of a context in a catalogChunk, without message: see CountedIndexBytes
	catalogIDsRoom = 128
)

func changedWord(updatedMs int64, tombstoned bool) uint64 {
	word := uint64(updatedMs) << 1
	if tombstoned {
		word |= tombstonedBit
	}
	return word
}

// listed is what the catalog takes of a context.
type listed struct {
	id         []byte
	createdMs  int64
	updatedMs  int64
	messageMs  int64 // Ext.MessageMs
	tombstoned bool
	pairs      []uint32 // as appendPairs gives them
	entry      uint64   // Context.entry
}

// listed is what the catalog takes of c. Writer only.
func (c *Context) listed() *listed {
	ext := c.log.Ext()
	return &listed{
		id: []byte(c.id), createdMs: c.createdMs, updatedMs: c.log.UpdatedMs(), tombstoned: ext.Tombstoned,
		messageMs: ext.MessageMs, pairs: appendPairs(nil, ext.Metadata), entry: c.entry,
	}
}

// add puts a context behind all others. Ordinals that are left out stay without a context. Writer
// only.
func (l *catalog) add(ordinal uint32, c *listed) {
	l.fill(ordinal)
	l.put(ordinal, c, changedWord(c.updatedMs, c.tombstoned))
	l.pairs.flip(ordinal, c.pairs)
	l.bytes.Add(int64(len(c.id) + len(c.pairs)*pairBytes))
}

// fill adds places without a context up to ordinal, which is not one of them. Writer only.
func (l *catalog) fill(ordinal uint32) {
	for n := l.n.Load(); n < ordinal; n = l.n.Load() {
		if n%chunkContexts != 0 || ordinal-n < chunkContexts {
			l.put(n, &listed{}, removedWord)
			continue
		}
		var chunks []*catalogChunk
		if d := l.dir.Load(); d != nil {
			chunks = *d
		}
		chunks = append(chunks, l.emptyChunk())
		l.dir.Store(&chunks)
		l.n.Store(n + chunkContexts)
	}
}

// emptyChunk stands for all chunks without a context. Nobody writes to it.
func (l *catalog) emptyChunk() *catalogChunk {
	if l.empty == nil {
		l.empty = new(catalogChunk)
		l.empty.ids.Store(new([]byte))
		for i := range l.empty.changed {
			l.empty.changed[i].Store(removedWord)
		}
	}
	return l.empty
}

// freeChunk gives back the memory of a chunk whose contexts are all removed. Writer only.
func (l *catalog) freeChunk(k uint32) {
	l.ids.mu.Lock() // lists look at ids without another copy of dir
	defer l.ids.mu.Unlock()
	chunks := slices.Clone(*l.dir.Load())
	l.bytes.Add(-int64(chunkContexts*catalogBytes) - int64(chunks[k].end[chunkContexts-1]))
	chunks[k] = l.emptyChunk()
	l.dir.Store(&chunks)
}

func (l *catalog) put(ordinal uint32, c *listed, word uint64) {
	var chunks []*catalogChunk
	if d := l.dir.Load(); d != nil {
		chunks = *d
	}
	if int(ordinal) == len(chunks)*chunkContexts {
		chunks = append(chunks, new(catalogChunk))
		l.dir.Store(&chunks)
	}
	ch, i := chunks[ordinal/chunkContexts], ordinal%chunkContexts
	ch.appendID(i, c.id)
	ch.created[i] = c.createdMs
	ch.message[i].Store(cmp.Or(c.messageMs, c.updatedMs))
	// One without an entry was last changed before feeds came: any reader knows it who does not ask
	// for all.
	ch.entry[i].Store(max(c.entry, 1))
	ch.newest.Store(max(c.entry, ch.newest.Load(), 1))
	ch.changed[i].Store(word)
	l.bytes.Add(catalogBytes)
	l.n.Store(ordinal + 1) // last: whoever counts it finds it complete
}

// appendID writes the id of context i behind those before it. Readers look at no byte behind the
// last context that they have counted.
func (ch *catalogChunk) appendID(i uint32, id []byte) {
	var text []byte
	if p := ch.ids.Load(); p != nil {
		text = *p
	}
	from := ch.start(i)
	to := from + len(id)
	if room := len(text); text == nil || to > room || i == chunkContexts-1 {
		if room = max(2*room, to, catalogIDsRoom); i == chunkContexts-1 {
			room = to // nothing follows
		}
		grown := make([]byte, room)
		copy(grown, text[:from])
		text = grown
		ch.ids.Store(&text)
	}
	copy(text[from:], id)
	ch.end[i] = uint16(to)
}

func (ch *catalogChunk) start(i uint32) int {
	if i == 0 {
		return 0
	}
	return int(ch.end[i-1])
}

func (l *catalog) chunk(ordinal uint32) *catalogChunk {
	return (*l.dir.Load())[ordinal/chunkContexts]
}

// id returns the id of a context. It must not be written to.
func (l *catalog) id(ordinal uint32) []byte {
	ch, i := l.chunk(ordinal), ordinal%chunkContexts
	return (*ch.ids.Load())[ch.start(i):ch.end[i]]
}

func (l *catalog) word(ordinal uint32) *atomic.Uint64 {
	return &l.chunk(ordinal).changed[ordinal%chunkContexts]
}

// note takes over what a command has changed of ctx, whose Ext was old before it. An append costs two
// stores of 8 bytes. It reports whether ctx has lost a pair. Writer only.
func (l *catalog) note(ctx *Context, old *Ext) (lost bool) {
	ext := ctx.log.Ext()
	word := l.word(ctx.ordinal)
	if word.Load() == removedWord {
		return false // by this command
	}
	if next := changedWord(ctx.log.UpdatedMs(), ext.Tombstoned); next != word.Load() {
		word.Store(next)
	}
	message := &l.chunk(ctx.ordinal).message[ctx.ordinal%chunkContexts]
	if next := ctx.messageMs(); next != message.Load() {
		message.Store(next)
	}
	if ext == old || sameBytes(ext.Metadata, old.Metadata) {
		return false
	}
	l.old = appendPairs(l.old[:0], old.Metadata)
	l.now = appendPairs(l.now[:0], ext.Metadata)
	l.bytes.Add(int64(len(l.now)-len(l.old)) * pairBytes)
	changed := difference(l.old, l.now)
	l.pairs.flip(ctx.ordinal, changed)
	lost = len(changed) > len(l.now)-len(l.old) // equal if all of them are new
	if cap(l.old)+cap(l.now) > scratchPairs {
		l.old, l.now = nil, nil
	}
	return lost
}

// remove forgets a context, whose ordinal stays without one. Writer only.
func (l *catalog) remove(ctx *Context) {
	l.word(ctx.ordinal).Store(removedWord)
	pairs := appendPairs(nil, ctx.log.Ext().Metadata)
	l.pairs.flip(ctx.ordinal, pairs)
	l.bytes.Add(int64(len(pairs)) * -pairBytes)
	l.removeID(ctx.ordinal)
}

// scratchPairs bounds the pairs that the writer keeps room for.
const scratchPairs = 1024

// sameBytes reports whether a and b are the same memory.
func sameBytes(a, b []byte) bool {
	return len(a) == len(b) && (len(a) == 0 || &a[0] == &b[0])
}
