package state

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/fastpaca/context-store/shard/history"
)

// Parking. A context that nobody touches for a while leaves memory: what stays is a seat of 32
// bytes, a pointer that is nil, and a slot in the table. Its state lies on disk as a record
// (record_file.go), and is built from it when it is touched: by a request, a stream, a command that
// is applied. Where a context lies is each replica's own affair: building a context from its record
// gives one that goes on exactly like the one that was captured, so no answer depends on it.
//
// Only snapshots write records. So whatever is on disk is durable, and the newest snapshot knows
// every record that is needed.
//
// Who does what:
//
//   - The loop alone parks (parkAt). It has a context that is unchanged since its record was written.
//   - Any goroutine may load (load). It reads the record without a lock, and puts the context in its place under
//     parking.mu, if the record is still the context's newest. A context that was loaded, changed and parked again
//     meanwhile has another place by then, or the same one in another file: within a file, a place is used once.
//   - Holders of a parked *Context keep a state that was right when it was parked and that will not change any more.
//     For those who read it once that is as good as any: they looked it up after their read began, and it held
//     everything that was acknowledged by then. Streams are told: a context with subscribers is not parked, and one who
//     subscribes in that moment is woken and finds it Replaced, or subscribes later and finds the same.
type parking struct {
	mu     sync.Mutex
	file   *RecordFile  // the snapshot in which the places of this machine are; holds a reference
	pieces history.Refs // that the stubs in file list; replaced, never changed
	cold   ColdReader
	closed bool // the machine has been replaced

	detached bool // whoever follows a context of it is to look elsewhere (Detach)

	damaged atomic.Bool // see SetDamaged

	count atomic.Int64 // contexts without a state in memory
	bytes atomic.Int64 // of their records

	// The loop's.
	index   uint64 // of file
	whole   bool   // file holds all contexts
	cost    int64  // see SnapshotCost
	idle    idleness
	replay  bool      // the log is being replayed: see loadNear
	room    int64     // bytes in memory from which on loadNear is left alone; 0: no limit
	spilled []Spilled // until TakeSpilled
}

// ErrDropped answers who looks for a context in a machine that has been replaced: the one in its place has it.
var ErrDropped = errors.New("shard: the state was replaced meanwhile")

// Drop lets go of the snapshot file. What is not in memory cannot be loaded any more: ErrDropped.
func (m *Machine) Drop() {
	p := &m.parking
	p.mu.Lock()
	defer p.mu.Unlock()
	p.file.Release()
	p.file, p.closed = nil, true
}

// Find returns the context with this id, nil if there is none, and loads it if need be. Any goroutine; id is not kept. No
// allocation for a context in memory. An error is a *RecordError or errDropped.
func (m *Machine) Find(id []byte) (*Context, error) { return m.find(id, hash64(id)) }

func (m *Machine) find(id []byte, hash uint64) (*Context, error) {
	// Bounded by probe.next.
	for p := m.table.probe(hash); ; {
		ordinal, ok := p.next()
		if !ok {
			return nil, nil
		}
		c := m.contexts.live(ordinal).Load()
		if c == nil {
			if m.contexts.hashOf(ordinal) != hash {
				continue
			}
			var err error
			if c, err = m.load(ordinal); err != nil {
				return nil, err
			}
			if c == nil {
				continue // purged meanwhile
			}
		}
		if c.hash == hash && c.id == string(id) {
			m.touch(c)
			return c, nil
		}
	}
}

// Asleep says whether the context with this id seems to be on disk only; another one with the same hash counts, too.
// Any goroutine.
func (m *Machine) Asleep(id []byte) bool {
	_, found := m.asleep(hash64(id))
	return found
}

// asleep finds a context with this hash that is on disk only. Any goroutine.
func (m *Machine) asleep(hash uint64) (ordinal uint32, found bool) {
	// Bounded by probe.next.
	for p := m.table.probe(hash); ; {
		ordinal, ok := p.next()
		if !ok {
			return 0, false
		}
		if m.contexts.live(ordinal).Load() == nil && m.contexts.hashOf(ordinal) == hash {
			return ordinal, true
		}
	}
}

// load returns the context with this ordinal, from disk if need be, and keeps it in memory; nil if
// it was purged. Any goroutine; it waits for the disk.
func (m *Machine) load(ordinal uint32) (*Context, error) { return m.fetch(ordinal, true) }

// Peek returns a context without keeping it in memory, nil if it was purged. It may be a private
// copy: read it, then drop it.
func (m *Machine) Peek(ordinal uint32) (*Context, error) { return m.fetch(ordinal, false) }

func (m *Machine) fetch(ordinal uint32, keep bool) (*Context, error) {
	live := m.contexts.live(ordinal)
	if c := live.Load(); c != nil {
		return c, nil
	}
	r := acquireRecords()
	defer releaseRecords(r)
	return m.fetchBy(r, ordinal, keep)
}

func (m *Machine) fetchBy(r *recordReader, ordinal uint32, keep bool) (*Context, error) {
	return m.fetchWith(r, ordinal, keep, allMessages)
}

// fetchWith is fetchBy for an extent. Only a context with all its messages may be kept.
func (m *Machine) fetchWith(r *recordReader, ordinal uint32, keep bool, read extent) (*Context, error) {
	p, live := &m.parking, m.contexts.live(ordinal)
	// Bounded: it repeats only if a snapshot or another reader has moved the context meanwhile.
	for {
		p.mu.Lock()
		if c := live.Load(); c != nil {
			p.mu.Unlock()
			return c, nil
		}
		if p.closed {
			p.mu.Unlock()
			return nil, ErrDropped
		}
		at := m.contexts.seat(ordinal).place
		if !at.known() {
			p.mu.Unlock()
			return nil, nil // purged
		}
		f, hash := p.file.Retain(), m.contexts.hashOf(ordinal) // a purge may take the seat from here on
		p.mu.Unlock()

		c, err := r.context(recordSource{f, p.cold}, at, ordinal, read)
		if err == nil && c.hash != hash {
			err = at.unreadable(f, fmt.Errorf("context %q is where another one should be", c.id))
		}
		if err == nil {
			c.of = &m.shared // a copy is read by the shard's rules, too
		}
		back := err == nil && keep && m.seatBack(c, f)
		f.Release()
		if err != nil && at.cold() && !m.liesAt(ordinal, at) {
			continue // the record became garbage meanwhile, and may be gone
		}
		if back || err != nil || !keep {
			return c, m.named(err, at.ref(ordinal))
		}
	}
}

// liesAt reports whether the record at at is still the only state of a context.
func (m *Machine) liesAt(ordinal uint32, at place) bool {
	p := &m.parking
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.closed && m.contexts.live(ordinal).Load() == nil && m.contexts.seat(ordinal).sum == at.sum
}

// named adds the id of the context to an error about its record in the cold tier.
func (m *Machine) named(err error, ref history.Ref) error {
	if unread, ok := err.(*RecordError); ok && unread.Cold {
		unread.ID = m.ColdID(ref)
	}
	return err
}

// seatBack puts c, which was built from the record at c.home in f, back into memory. False: somebody was faster, or what is there
// by now is another record, of a later state; it can be at the same offset of another file. The caller holds on to f.
func (m *Machine) seatBack(c *Context, f *RecordFile) bool {
	p, at := &m.parking, c.home
	bytes := c.bytes() // before the loop finds it
	p.mu.Lock()
	defer p.mu.Unlock()
	live := m.contexts.live(c.ordinal)
	if p.closed || live.Load() != nil || m.contexts.seat(c.ordinal).place != at || p.file != f {
		return false
	}
	m.touch(c)
	c.replaced.Store(p.detached)
	live.Store(c)
	m.bytes.Add(bytes)
	p.count.Add(-1)
	p.bytes.Add(-at.bytes())
	return true
}

// loadNear is load for the replay of the log, which touches contexts in any order and does not wait for anybody: all of
// the chunk is taken into memory at once, so that no chunk is decompressed twice however the log goes. What the log does not
// touch leaves memory soon, without being written again. But all of a snapshot may be more than the machine has: from
// parking.room on contexts are loaded one by one, some 100 us each.
func (m *Machine) loadNear(ordinal uint32) (*Context, error) {
	l := &m.contexts
	if l.seat(ordinal).cold() {
		return m.load(ordinal) // it shares no chunk with another record
	}
	chunk := l.seat(ordinal).at >> chunkShift
	r := acquireRecords()
	defer releaseRecords(r)
	for _, step := range [...]func(uint32) (uint32, bool){l.next, l.previous} {
		for i, is := ordinal, true; is && l.seat(i).at>>chunkShift == chunk; i, is = step(i) {
			if l.seat(i).cold() {
				continue
			}
			if _, err := m.fetchBy(r, i, true); err != nil {
				return nil, err
			}
		}
	}
	return l.live(ordinal).Load(), nil
}

// lookup is find for the loop.
func (m *Machine) lookup(id []byte, hash uint64) (*Context, error) {
	if p := &m.parking; p.replay && (p.room == 0 || m.bytes.Load() < p.room) {
		// Bounded: each round loads one of the contexts with this hash.
		for {
			ordinal, found := m.asleep(hash)
			if !found {
				break
			}
			if _, err := m.loadNear(ordinal); err != nil {
				return nil, err
			}
		}
	}
	return m.find(id, hash)
}

// parkable says whether c may leave memory now.
func (m *Machine) parkable(c *Context) bool {
	return c.used.Load() < m.parking.idle.horizon && !c.HasSubscribers() && m.inMemory(c)
}

// inMemory says whether c is the context that the machine has, and not one that was parked.
func (m *Machine) inMemory(c *Context) bool { return m.contexts.live(c.ordinal).Load() == c }

// parkAt takes c, whose state is that of the record at p, out of memory.
func (m *Machine) parkAt(c *Context, at place) {
	p := &m.parking
	bytes := c.bytes()
	p.mu.Lock()
	m.contexts.seat(c.ordinal).place = at
	m.contexts.live(c.ordinal).Store(nil)
	p.mu.Unlock()
	m.tails.forget(c)
	m.bytes.Add(-bytes)
	p.count.Add(1)
	p.bytes.Add(at.bytes())
	// In this order: who subscribed before the first line is seen by the second, who subscribes later looks and sees the first.
	c.replaced.Store(true)
	m.forget(c)
	if c.HasSubscribers() && m.onPublish != nil {
		m.onPublish(c)
	}
}

// Parked returns how many contexts are on disk only, and the bytes of their records. Any goroutine.
func (m *Machine) Parked() (contexts, bytes int64) {
	return m.parking.count.Load(), m.parking.bytes.Load()
}

// behind says whether the record of a context on disk has messages that are in no archive.
func (m *Machine) behind(ordinal uint32) bool {
	m.parking.mu.Lock()
	defer m.parking.mu.Unlock()
	return m.contexts.seat(ordinal).behind()
}

// Evicted lists them for all contexts, in the order of their keys. Any goroutine: what leaves
// memory meanwhile goes to a whole file.
func (m *Machine) Evicted() (runs []EvictedRun, err error) {
	r := acquireRecords()
	defer releaseRecords(r)
	m.contexts.each(func(ordinal uint32, c *Context) bool {
		if c == nil {
			if c, err = m.fetchBy(r, ordinal, false); err != nil || c == nil {
				return err == nil
			}
		}
		var v View
		c.View(&v)
		if v.First > v.Archived+1 {
			name := v.HistoryID()
			_, key := SplitHistoryID(name)
			runs = append(runs, EvictedRun{name, key, v.Archived + 1, v.First - 1})
		}
		return true
	})
	slices.SortFunc(runs, func(a, b EvictedRun) int { return cmp.Compare(a.Key, b.Key) })
	return runs, err
}

// EvictedRun is messages of a context that have left memory and are in no archive.
type EvictedRun struct {
	ID       string // View.HistoryID
	Key      string // the name of the context in history files
	From, To uint64
}

// List is for any goroutine. Contexts that are on disk only are read from there, and stay there.
func (m *Machine) List(from uint32, limit int, dst []*Context) (_ []*Context, more bool, err error) {
	return m.list(from, limit, dst, allMessages)
}

// ListHeaders is List without the messages of contexts that are on disk only.
func (m *Machine) ListHeaders(from uint32, limit int, dst []*Context) (_ []*Context, more bool, err error) {
	return m.list(from, limit, dst, headerOnly)
}

func (m *Machine) list(from uint32, limit int, dst []*Context, read extent) (_ []*Context, more bool, err error) {
	total := m.contexts.len()
	r := acquireRecords()
	defer releaseRecords(r)
	i := min(int(from), total)
	for ; i < total && limit > 0; i++ {
		c := m.contexts.live(uint32(i)).Load()
		if c == nil {
			if c, err = m.peekOrStandIn(r, uint32(i), read); err != nil {
				return dst, false, err
			}
		}
		if c != nil {
			dst = append(dst, c)
			limit--
		}
	}
	return dst, i < total, nil
}

// Retire tells all who hold a context of m that it will not change any more. What m has on disk
// only is gone.
func (m *Machine) Retire() {
	m.Drop() // before: nobody loads one from here on
	m.tell()
}

// Abandon is Retire after a panic in Apply. It takes no lock, as Apply may still hold one, and so
// leaves the machine's files open.
func (m *Machine) Abandon() { m.tell() }

// tell marks all contexts in memory as replaced and wakes their subscribers.
func (m *Machine) tell() {
	m.contexts.each(func(_ uint32, c *Context) bool {
		if c != nil {
			c.replaced.Store(true)
			if c.HasSubscribers() && m.onPublish != nil {
				m.onPublish(c)
			}
		}
		return true
	})
}

// EachToArchive calls f with each context and its place in the order of creation. It leaves out contexts on disk
// whose messages are all archived, and reads the others from there: f must not keep them. unread is told of a context
// that cannot be read, and says whether to go on. Any goroutine.
func (m *Machine) EachToArchive(f func(place int, c *Context), unread func(error) (goOn bool)) {
	r := acquireRecords()
	defer releaseRecords(r)
	m.contexts.each(func(i uint32, c *Context) bool {
		if c == nil {
			if !m.behind(i) {
				return true
			}
			var err error
			if c, err = m.fetchBy(r, i, false); err != nil {
				return unread(err)
			}
			if c == nil {
				return true // purged meanwhile
			}
		}
		f(int(i), c)
		return true
	})
}

// BeginReplay says that the log is being replayed: commands come in any order of contexts, and nobody else looks. While
// less than room bytes of state are in memory (0: no limit), whole chunks of the snapshot are loaded at once.
func (m *Machine) BeginReplay(room int64) { m.parking.replay, m.parking.room = true, room }

// EndReplay ends what BeginReplay began.
func (m *Machine) EndReplay() { m.parking.replay = false }

// NameSnapshot sets the path that errors about the machine's snapshot file name. Nobody else may have the machine yet.
func (m *Machine) NameSnapshot(path string) { m.parking.file.path = path }

// Spilled is a context whose oldest messages are in history files and in no archive.
type Spilled struct {
	Ordinal uint32
	Key     string // its name in history files
	Newest  uint64 // of those messages
}

// TakeSpilled returns them as the machine's snapshot had them, and forgets the list.
func (m *Machine) TakeSpilled() (list []Spilled) {
	list, m.parking.spilled = m.parking.spilled, nil
	return list
}

// Detach tells all followers of a context to look it up again, now and from now on. The state stays.
func (m *Machine) Detach() {
	p := &m.parking
	p.mu.Lock()
	p.detached = true // before: what is loaded from here on is told at once
	p.mu.Unlock()
	m.tell()
}
