package wal

import (
	"cmp"
	"errors"
	"slices"
	"sync/atomic"
)

// Scrubbing. What a snapshot has made superfluous stays in the log's files until these are written
// over, which in a quiet log may be never. Who deletes for good wants it gone. A pass of Scrub does
// that by rewriting the whole log. It is the slow path of Erase (erase.go):
//
//  1. Spares that hold old bytes are filled with zeros. A segment that was one of them, the active
//     one at most or the one that a rotation is about to begin, counts as old.
//  2. Live logs that stand in old segments are copied forward (doc.go), as many as fit at each
//     rotation, and rotations are asked for until no old segment is needed. So a pass writes what
//     is live in the log, at most, and not the state. A group that is too big or too busy to be
//     copied is asked for a snapshot.
//  3. Segments that come free meanwhile are filled with zeros before they are used again or
//     removed.
//
// Nothing of this is remembered across a restart: who has not heard that its pass has ended asks
// again. A crash leaves what other rotations and recycling leave.
type scrub struct {
	asked, done atomic.Uint64

	// Maintenance's.
	pass  uint64 // under way; 0: none
	upTo  uint64 // newest old segment; 0: spares come first
	last  uint64 // active segment when logs were copied last
	tries map[uint32]int
}

// scrubTries is how often a group is copied forward in vain, since it was written to meanwhile,
// before it is asked for a snapshot.
const scrubTries = 3

// Scrub asks for a pass that leaves nothing in the log's files of what is dead by now, and returns
// its number. Several calls may get one pass.
func (w *WAL) Scrub() (pass uint64) {
	pass = w.scrub.asked.Add(1)
	w.kickMaintenance()
	return pass
}

// Scrubbed returns the newest pass that has ended.
func (w *WAL) Scrubbed() uint64 { return w.scrub.done.Load() }

// scrubbing says whether a pass is under way, or wanted.
func (w *WAL) scrubbing() bool { return w.scrub.asked.Load() != w.scrub.done.Load() }

// scrubSome does the next step of a pass.
func (w *WAL) scrubSome(tick bool) {
	s := &w.scrub
	if !w.scrubbing() || w.stopping() {
		return
	}
	if s.pass == 0 {
		s.pass, s.upTo, s.last, s.tries = s.asked.Load(), 0, 0, map[uint32]int{}
	}
	if !w.wipeSpares() {
		return
	}
	active := w.activeID.Load()
	if s.upTo == 0 {
		s.upTo = active + 1 // a rotation under way may have taken a spare before it was wiped
	}
	w.tab.mu.Lock()
	oldest := w.tab.oldestLocked()
	w.tab.mu.Unlock()
	switch {
	case oldest > s.upTo:
		s.done.Store(s.pass)
		s.pass = 0
	case active != s.last || tick:
		s.last = active
		w.pushForward()
	}
}

// wipeSpares fills spares that hold old bytes with zeros. It returns false if it was interrupted.
func (w *WAL) wipeSpares() bool {
	for {
		sp, found := w.pool.takeIf(func(s spare) bool { return s.used })
		if !found {
			return true
		}
		if !w.wipe(&sp) {
			return false
		}
		w.pool.put(sp)
	}
}

// wipe fills sp with zeros. After false the file is closed, and the log stops or has failed, or the
// file is gone: on a full disk, some file systems have no room to write over what is there.
func (w *WAL) wipe(sp *spare) bool {
	size, err := sp.file.Size() // a crash may have left another one than the log reckons with
	if err == nil {
		err = w.zero(sp.file, sp.path, alignUp(max(size, sp.size), blockBytes), true)
	}
	if err != nil {
		w.dropSpare(sp, err)
		return false
	}
	sp.used = false
	return true
}

// dropSpare closes a spare that could not be cleaned because of err. It removes the file, or fails
// the log, or leaves the file to the next start if the log stops.
func (w *WAL) dropSpare(sp *spare, err error) {
	_ = sp.file.Close() // the error is the one to tell
	if isNoSpace(err) || errors.Is(err, errNotInPlace) {
		if err = w.o.FS.Remove(sp.path); err == nil {
			err = w.syncDir()
		}
	}
	if err != nil && !errors.Is(err, errStopped) {
		w.fail(err)
	}
}

// pushForward has the live logs that stand in old segments copied into the next one, and asks for
// that.
func (w *WAL) pushForward() {
	s := &w.scrub
	pins, room := w.oldPins()
	var units []*unit
	var ask []uint32
	for _, p := range pins {
		switch {
		case p.bytes > w.o.SegmentBytes/4 || s.tries[p.group] >= scrubTries || w.overHard():
			s.tries[p.group] = 0
			ask = append(ask, p.group)
		case p.bytes <= room:
			s.tries[p.group]++
			if u, err := w.readUnit(p.group); err == nil { // or else it changes just now
				room -= p.bytes
				units = append(units, u)
			}
		}
	}
	if len(ask) > 0 {
		w.count.asks.Add(uint64(len(ask)))
		w.o.RequestSnapshot(ask)
	}
	if w.overHard() || w.pool.starved() {
		// Another segment would reject clients or stall the writer. Snapshots make room.
		return
	}
	w.setUnits(units)
	w.q.ask(func(q *queue) { q.rotate = true })
}

// oldPins returns the groups whose live logs begin in old segments, the oldest first, and how many
// bytes of them the next segment takes.
func (w *WAL) oldPins() (pins []pin, room int64) {
	w.tab.mu.Lock()
	defer w.tab.mu.Unlock()
	room = w.o.SegmentBytes/2 - headerBytes - blockBytes
	for i := range w.tab.groups {
		g := &w.tab.groups[i]
		room -= int64(recordBound(kindCheckpoint, len(g.snap.meta)))
		if floor := w.tab.floorLocked(g, 0).segment(); g.locs.len() > 0 && floor <= w.scrub.upTo {
			pins = append(pins, pin{group: uint32(i), floor: floor, bytes: g.bytes})
		}
	}
	slices.SortFunc(pins, func(a, b pin) int { return cmp.Or(cmp.Compare(a.floor, b.floor), cmp.Compare(a.group, b.group)) })
	return pins, room
}
