package wal

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
)

// Erasing overwrites selected dead entries where they are. It reads what earlier passes cannot rule
// out (outline.go), and writes only what it removes. Maintenance does one file per round, in this
// order:
//
//  1. Spares. All their records are dead, so selected entries become zeros. A segment that is
//     recycled during the pass is handled before it enters the pool.
//  2. A barrier. The writer syncs and moves on to a new block, so that it never rewrites older
//     bytes from its buffer, and reports the floor of every group. Entries before the floor are
//     dead in every later recovery: truncated, overwritten, forgotten or copied forward.
//  3. Segments, up to the one that was active at the barrier. A selected dead entry is replaced by
//     a valid record of the same length, index and term, with erasedKind and zeros for data
//     (journal.go). After the last record, a recycled file still has records of its previous
//     incarnation, which are handled like those of a spare.
//
// Outside the records of a live segment, bytes that belong to no valid record cannot be attributed
// to a group and become zeros, too. Examples are a torn tail, or the second half of an old record
// whose first half the writer has overwritten.
//
// Where overwriting is not safe, the pass falls back to Scrub: for a segment of version 1 or with a
// corrupt record, and with Options.PadBatches. A restart forgets all passes.

// erasedKind is the Entry.Kind of an entry whose data was erased. Callers must not use it.
const erasedKind = 0xff

// Selector reports whether the dead entries with an Options.Tag are to be erased. It is called from
// a background goroutine.
type Selector func(tag uint32) bool

// Erasure is one pass of Erase.
type Erasure struct {
	selects Selector
	done    atomic.Bool
	starved atomic.Bool

	// barrier is set by the writer.
	barrier atomic.Pointer[barrier]

	// The rest belongs to maintenance.
	requested bool   // the barrier
	next      uint64 // lowest id of a segment that is not finished
	scrub     uint64 // the pass of Scrub that took over; 0: none
}

// Done reports whether the selected entries are durably gone from all files of the log.
func (e *Erasure) Done() bool { return e.done.Load() }

// NeedsSpace reports whether the pass is waiting for disk space for its journal.
func (e *Erasure) NeedsSpace() bool { return e.starved.Load() }

// barrier is a moment at which everything encoded was durable.
type barrier struct {
	segment uint64     // the active one
	floors  []position // by group
}

// erasures are the passes that are not done.
type erasures struct {
	mu    sync.Mutex
	queue []*Erasure

	wantsBarrier atomic.Pointer[Erasure]
	blocked      bool // by a journal that Open could not apply

	outlines map[outlineKey]outline // belongs to maintenance
}

// extent is how far a segment has been written. Its lock excludes the writer's file operations from
// those of an erasure: the writer must not lose new records to a late overwrite, and Linux does not
// keep the page cache coherent when direct and buffered writes to one file overlap in time.
type extent struct {
	mu  sync.Mutex
	end int64
}

func (x *extent) load() int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.end
}

// Erase starts a pass that removes the selected entries from the files of the log, if they are dead
// by now. An overwritten entry that was appended after the first live entry of its group may stay
// until the next truncation.
//
// A crash during the pass can leave a log that versions without Erase reject. While a rollback to
// them must be possible, pass a nil selector: the pass then removes all dead entries with Scrub.
func (w *WAL) Erase(selects Selector) *Erasure {
	e := &Erasure{selects: selects}
	w.erasures.mu.Lock()
	w.erasures.queue = append(w.erasures.queue, e)
	w.erasures.mu.Unlock()
	w.kickMaintenance()
	return e
}

// erasing returns the current pass, or nil.
func (w *WAL) erasing() *Erasure {
	w.erasures.mu.Lock()
	defer w.erasures.mu.Unlock()
	if len(w.erasures.queue) == 0 {
		return nil
	}
	return w.erasures.queue[0]
}

// errNotInPlace marks a reason to fall back to Scrub.
var errNotInPlace = errors.New("cannot be overwritten in place")

// eraseSome does the next step of the current pass.
func (w *WAL) eraseSome() {
	e := w.erasing()
	if e == nil || w.stopping() {
		return
	}
	if e.scrub == 0 && (e.selects == nil || w.o.PadBatches || w.erasures.blocked) {
		e.scrub = w.Scrub()
	}
	if e.scrub != 0 {
		if w.Scrubbed() >= e.scrub {
			w.endErasure(e)
		}
		return
	}
	more, err := w.eraseStep(e)
	e.starved.Store(isNoSpace(err))
	switch {
	case errors.Is(err, errNotBegun): // retried after RetryEvery
		w.o.Logf("wal_erase_failed", "error", err.Error())
	case errors.Is(err, errNotInPlace):
		w.o.Logf("wal_erase_failed", "error", err.Error())
		e.scrub = w.Scrub()
	case err != nil:
		w.fail(err)
	case more:
		w.kickMaintenance()
	}
}

// eraseStep handles one file. more says that another step can follow at once.
func (w *WAL) eraseStep(e *Erasure) (more bool, err error) {
	if sp, found := w.pool.takeIf(func(s spare) bool { return s.used && s.erased != e }); found {
		if w.eraseSpare(e, &sp) {
			w.pool.put(sp)
		}
		return true, nil
	}
	b := e.barrier.Load()
	if b == nil {
		// After the spares: one that the writer took earlier is a segment by then.
		if !e.requested {
			e.requested = true
			w.erasures.wantsBarrier.Store(e)
			w.q.ask(func(q *queue) { q.mark = true })
		}
		return false, nil
	}
	w.tab.mu.Lock()
	e.next = max(e.next, w.tab.oldestLocked())
	s, _ := w.tab.findLocked(e.next)
	w.tab.mu.Unlock()
	if e.next > b.segment {
		// Files that were removed must not come back after a power failure.
		if err := w.syncDir(); err != nil {
			return false, err
		}
		w.endErasure(e)
		return false, nil
	}
	if s.written == nil {
		return false, nil // not replayed by Open, and about to be reclaimed
	}
	if err := w.eraseSegment(e, s, b.floors); err != nil {
		return false, err
	}
	e.next++
	return true, nil
}

func (w *WAL) endErasure(e *Erasure) {
	w.erasures.mu.Lock()
	w.erasures.queue = slices.Delete(w.erasures.queue, 0, 1)
	w.erasures.mu.Unlock()
	maps.DeleteFunc(w.erasures.outlines, func(_ outlineKey, o outline) bool { return o.pass != e })
	e.done.Store(true)
	w.kickMaintenance()
}

// serveBarrier is the writer's part of a pass. The mark also promises the truncations before it:
// were they taken for a torn tail, erased entries would be live again.
func (w *WAL) serveBarrier() error {
	e := w.erasures.wantsBarrier.Load()
	if e == nil {
		return nil
	}
	w.erasures.wantsBarrier.Store(nil)
	a := &w.act
	if a.enc.offset()+recordHead <= a.size {
		a.enc.mark()
		a.enc.padTo(blockBytes, a.size)
		w.count.records.Add(1)
	}
	if err := w.flush(); err != nil {
		return err
	}
	b := &barrier{segment: a.id, floors: make([]position, len(w.tab.groups))}
	w.tab.mu.Lock()
	for i := range b.floors {
		b.floors[i] = w.tab.floorLocked(&w.tab.groups[i], makePosition(a.id, a.enc.start))
	}
	w.tab.mu.Unlock()
	e.barrier.Store(b)
	w.kickMaintenance()
	return nil
}

// yielder returns what paces the reading of one file. Maintenance also makes the spares, so it does
// not rest when the writer will soon lack one.
func (w *WAL) yielder() func() {
	job := w.o.Pacer.Begin()
	return func() {
		if w.pool.len() > 0 || w.count.room.Load() > w.o.SegmentBytes/2 {
			job.Yield()
		}
	}
}

// eraseSpare handles a spare that is out of the pool. False: the spare is gone, see dropSpare.
func (w *WAL) eraseSpare(e *Erasure, sp *spare) bool {
	size, err := sp.file.Size() // a crash may have left another one than the log reckons with
	from := int64(0)
	if sp.former != (life{}) {
		from = headerBytes
	}
	if err == nil {
		r := region{file: sp.file, path: sp.path, life: sp.former, from: from, to: size, yield: w.yielder()}
		sp.used, err = w.eraseRemains(e, r, &extent{})
	}
	if err != nil {
		w.dropSpare(sp, err)
		return false
	}
	sp.erased = e
	return true
}

// eraseSegment handles a live segment.
func (w *WAL) eraseSegment(e *Erasure, s segment, floors []position) error {
	path := segmentPath(w.o.Dir, s.id)
	if s.life.version != formatVersion {
		return fmt.Errorf("%s has version %d and %w", path, s.life.version, errNotInPlace)
	}
	f, err := w.o.FS.Open(path)
	if err != nil {
		return notBegun(fmt.Errorf("wal: open segment: %w", err))
	}
	defer f.Close() // all writes are synced
	end := s.written.load()
	j := journal{life: s.life}
	records := region{file: f, path: path, life: s.life, from: headerBytes, to: end, yield: w.yielder()}
	_, err = w.walkSelected(e, records, func(off, _ int64, r *record, raw []byte) error {
		switch {
		case r == nil:
			return fmt.Errorf("%s has a corrupt record at offset %d and %w", path, off, errNotInPlace)
		case r.hasData() && int(r.group) < len(floors) && makePosition(s.id, off) < floors[r.group] && e.selects(r.tag):
			j.add(off, r, raw)
		}
		if len(j.patches) < journalPatches {
			return nil
		}
		return w.commitJournal(&j, f, s.written)
	}, true)
	if err == nil {
		err = w.commitJournal(&j, f, s.written)
	}
	if err != nil || !s.recycled {
		return err
	}
	remains := region{file: f, path: path, life: s.former, from: end, yield: w.yielder()}
	if remains.to, err = f.Size(); err == nil {
		_, err = w.eraseRemains(e, remains, s.written)
	}
	return err
}

// hasData reports whether r is an entry with something to erase.
func (r *record) hasData() bool {
	return (r.kind == kindEntry || r.kind == kindCarry) && len(r.data) > 0 && !r.erased()
}

// erased reports whether r is an entry whose data was erased.
func (r *record) erased() bool { return r.ekind == erasedKind }

// eraseRemains overwrites selected entries and unattributable bytes with zeros, in a region that
// recovery never relies on. Bytes that the writer has reached meanwhile are skipped. left says
// whether other records may remain.
func (w *WAL) eraseRemains(e *Erasure, r region, written *extent) (left bool, err error) {
	var zeros []byte
	skipped, err := w.walkSelected(e, r, func(off, size int64, rec *record, _ []byte) error {
		if rec != nil && !(rec.hasData() && e.selects(rec.tag)) {
			left = true
			return nil
		}
		if zeros == nil {
			zeros = make([]byte, zeroChunk)
		}
		written.mu.Lock()
		defer written.mu.Unlock()
		for at := max(off, written.end); at < off+size; at += zeroChunk {
			n, err := r.file.WriteAt(zeros[:min(zeroChunk, off+size-at)], at)
			if err != nil {
				return fmt.Errorf("wal: erasing at %d of %s: %w", at, r.path, err)
			}
			w.count.erased.Add(uint64(n))
		}
		return nil
	}, false)
	if err != nil {
		return left, err
	}
	// Also if nothing was written: a killed process may have left unsynced zeros.
	if err := r.file.Sync(); err != nil {
		return left, fmt.Errorf("wal: sync of %s: %w", r.path, err)
	}
	return left || skipped, nil
}

// formerLife returns the incarnation whose header a used spare still has, or the zero value.
func formerLife(f File) life {
	var b [headerBytes]byte
	var h header
	if _, err := f.ReadAt(b[:], 0); err != nil || h.decode(b[:]) != "" {
		return life{}
	}
	return h.life()
}
