package wal

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/fastpaca/context-store/internal/bitfix"
)

// Remains is what can be read of a log that Open rejects. It is for `fastpaca rescue`, which writes
// a new log from it. Unlike recovery, it reads every segment, goes on after a bad record, and does
// not rely on floors: the record that moved one may be lost.
type Remains struct {
	Groups []GroupRemains
	// Findings say what is wrong with which file, one sentence each.
	Findings []string
	// Unattributed says that records are gone which may have been of any group.
	Unattributed bool

	fs       FS
	segments []*foundSegment
}

// GroupRemains is what is left of a group's log.
type GroupRemains struct {
	State HardState
	// The log was truncated at CutIndex, of CutTerm, with CutMeta.
	CutIndex, CutTerm uint64
	CutMeta           []byte
	// Last is the highest index that is known to have existed.
	Last uint64

	entries map[uint64]remnant
}

// Condition says how far an entry can be trusted.
type Condition uint8

// The conditions of an entry, from worst to best.
const (
	Missing  Condition = iota
	Corrupt            // its record was found, but any byte of it may be wrong
	Repaired           // one flipped bit was corrected
	Intact
)

// remnant is an entry in a segment, or in memory if the file does not have it right.
type remnant struct {
	term      uint64
	segment   *foundSegment
	off       int64
	size      uint32
	condition Condition
	copied    *Entry
}

// Salvage reads all that is left of the log in dir. It changes nothing. Close the result.
func Salvage(fsys FS, dir string, groups int) (_ *Remains, err error) {
	if fsys, err = withJournal(fsys, dir); err != nil {
		return nil, err
	}
	r := &Remains{Groups: make([]GroupRemains, groups), fs: fsys}
	for i := range r.Groups {
		r.Groups[i].entries = map[uint64]remnant{}
	}
	defer func() {
		if err != nil {
			r.Close()
		}
	}()
	end, err := readEnd(fsys, dir)
	if err != nil {
		return nil, err
	}
	if err := r.openAll(dir, end); err != nil {
		return nil, err
	}
	newest := uint64(0)
	for _, s := range r.segments {
		if newest > 0 && s.h.id > newest+1 {
			r.lose("segments %x to %x of the log are missing or unreadable", newest+1, s.h.id-1)
		}
		newest = s.h.id
		if err := r.scan(s, end); err != nil {
			return nil, err
		}
	}
	if end.id > newest {
		r.lose("%s is missing or unreadable: the newest writes are lost", segmentPath(dir, end.id))
	}
	if newest == 0 {
		return nil, fmt.Errorf("wal: no segment in %s can be read", dir)
	}
	return r, nil
}

// Close closes the segments.
func (r *Remains) Close() {
	for _, s := range r.segments {
		_ = s.file.Close() // read only
	}
}

func (r *Remains) find(format string, args ...any) {
	r.Findings = append(r.Findings, fmt.Sprintf(format, args...))
}

func (r *Remains) lose(format string, args ...any) {
	r.find(format, args...)
	r.Unattributed = true
}

// openAll opens the segments, oldest first, and sets the end of each that a later one or the end
// marker tells.
func (r *Remains) openAll(dir string, end logEnd) error {
	names, err := r.fs.List(dir)
	if err != nil {
		return err
	}
	for i := len(names) - 1; i >= 0; i-- {
		id, suffix, ok := parseName(names[i])
		if !ok || suffix != segmentSuffix {
			continue
		}
		s := &foundSegment{path: segmentPath(dir, id)}
		if s.file, err = r.fs.Open(s.path); err != nil {
			return err
		}
		salt, known := end.salt, end.id == id
		if len(r.segments) > 0 && r.segments[0].h.id == id+1 {
			salt, s.end, known = r.segments[0].h.prevSalt, r.segments[0].h.prevEnd, true
		}
		r.segments = append([]*foundSegment{s}, r.segments...)
		if s.size, err = s.file.Size(); err != nil {
			return err
		}
		var b [headerBytes]byte
		_, _ = s.file.ReadAt(b[:], 0) // what cannot be read is no header
		if err := checkNotNewer(s.path, b[:]); err != nil {
			return err
		}
		if reason := s.h.decode(b[:]); reason != "" || s.h.id != id {
			// Records need no more of the header than the salt.
			r.find("%s: %s", s.path, cmp.Or(reason, "its header is that of another segment"))
			s.h = header{version: formatVersion, id: id, salt: salt, segmentBytes: s.size}
			r.Unattributed = r.Unattributed || !known
		}
	}
	return nil
}

// scan reads the records of a segment.
func (r *Remains) scan(s *foundSegment, end logEnd) error {
	b := make([]byte, s.size)
	if _, err := s.file.ReadAt(b, 0); err != nil && err != io.EOF {
		return fmt.Errorf("wal: read of %s; copy the directory with a tool that skips bad sectors: %w", s.path, err)
	}
	sealed, durable := s.end > 0, max(s.end, s.h.preambleEnd)
	if sealed {
		b = b[:min(s.end, s.size)]
	} else if end.id == s.h.id {
		durable = max(durable, end.end)
	}
	var rec record
	off, size := int64(headerBytes), int64(len(b))
	for off < size {
		if v, n := decodeRecord(b[off:], s.h.life(), off, size, &rec); v == valid {
			r.take(&rec, remnant{segment: s, off: off, size: uint32(n), condition: Intact})
			off += int64(n)
			continue
		}
		next, promised := nextRecord(b, &s.h, off, off < durable)
		if !promised {
			break // the end, or a torn tail that was never acknowledged
		}
		if next == size && !sealed {
			next = min(durable, size)
		}
		r.bridge(s, b, off, next)
		off = next
	}
	if size < durable || !sealed && s.truncated(b[min(off, size):], end) {
		r.lose("%s is truncated to %d bytes, or the next segment is missing: later writes are lost", s.path, s.size)
	}
	return nil
}

// truncated reports whether s, which has no successor, has lost its end. rest follows its last
// record. These are the cases of judgeTail and checkEnd.
func (s *foundSegment) truncated(rest []byte, end logEnd) bool {
	switch {
	case s.size >= s.h.segmentBytes:
		return false
	case len(bytes.Trim(rest, "\x00")) > 0:
		return true
	case end.id == s.h.id:
		return !end.sealed && len(rest) < alignBytes
	}
	return len(rest) > 0 && len(rest) < blockBytes && s.size%blockBytes == 0
}

// nextRecord returns the offset of the first valid record after the bad place off, or the length of
// b. promised says that off was durable: as known already, or by the word of a later record.
func nextRecord(b []byte, h *header, off int64, known bool) (next int64, promised bool) {
	var rec record
	size := int64(len(b))
	next = size
	for at := off + alignBytes; at+recordHead <= size; at += alignBytes {
		if !maybeRecord(b[at:], h, at, size) {
			continue
		}
		if v, _ := decodeRecord(b[at:], h.life(), at, size, &rec); v == valid {
			if next = min(next, at); known || rec.durable > makePosition(h.id, off) {
				return next, true
			}
		}
	}
	return next, known
}

// bridge takes what it can of b[from:to], where no valid record begins.
func (r *Remains) bridge(s *foundSegment, b []byte, from, to int64) {
	var rec record
	for off := from; off < to; off += int64(rec.size) {
		condition := decodeBad(bytes.Clone(b[off:to]), s.h.life(), off, &rec)
		switch {
		case condition == Missing:
			r.lose("%s: %d bytes at offset %d are unreadable", s.path, to-off, off)
			return
		case condition == Repaired:
			r.find("%s: one flipped bit in the record at offset %d can be repaired", s.path, off)
		default:
			r.find("%s: the record at offset %d is corrupt", s.path, off)
		}
		if condition == Repaired || rec.kind == kindEntry || rec.kind == kindCarry {
			_, e := rec.entry()
			e.Data = bytes.Clone(e.Data)
			r.take(&rec, remnant{condition: condition, copied: &e})
		}
	}
}

// decodeBad decodes the record at the front of b, which is not valid, and changes b for that. A
// corrupt record is recognized by its length, which the check in its head vouches for.
func decodeBad(b []byte, l life, off int64, rec *record) Condition {
	if len(b) < recordHead || l.version == 1 {
		return Missing
	}
	le, limit := binary.LittleEndian, off+int64(len(b))
	decodes := func() bool { v, _ := decodeRecord(b, l, off, limit, rec); return v == valid }
	for bit := range 8 * recordHead { // the head says what the checksum covers
		if b[bit/8] ^= 1 << (bit % 8); decodes() {
			return Repaired
		}
		b[bit/8] ^= 1 << (bit % 8)
	}
	length := le.Uint32(b[4:])
	if length < recordHead || int(length) > len(b) {
		return Missing
	}
	sum := func() uint32 { return crc32.Update(uint32(l.at(off, length)), castagnoli, b[8:length]) }
	if bitfix.Repair(b[recordHead:length], sum(), le.Uint32(b)) && decodes() {
		return Repaired
	}
	if le.PutUint32(b, sum()); decodes() {
		return Corrupt
	}
	return Missing
}

// take notes a record. An entry lies where at says.
func (r *Remains) take(rec *record, at remnant) {
	if int(rec.group) >= len(r.Groups) {
		r.Unattributed = r.Unattributed || at.condition == Corrupt
		return
	}
	g := &r.Groups[rec.group]
	switch rec.kind {
	case kindEntry, kindCarry:
		at.term = rec.words[1]
		if rec.erased() && at.condition != Corrupt {
			at.condition = Missing // it still replaces an entry of an older term
		}
		if !g.add(rec.words[0], at) {
			r.Unattributed = true
		}
	case kindState:
		g.State = rec.state()
	case kindSnapshot:
		g.cut(rec.snapshot())
	case kindCheckpoint:
		hs, c, last := rec.checkpoint()
		g.cut(c)
		g.State, g.Last = hs, max(g.Last, last)
	case kindForget:
		*g = GroupRemains{State: g.State, entries: map[uint64]remnant{}}
	}
}

func (g *GroupRemains) cut(c cut) {
	if c.index > g.CutIndex {
		g.CutIndex, g.CutTerm, g.CutMeta, g.Last = c.index, c.term, bytes.Clone(c.meta), max(g.Last, c.index)
	}
}

// add notes an entry. It returns false for a corrupt one whose index cannot be right.
func (g *GroupRemains) add(index uint64, at remnant) bool {
	old, known := g.entries[index]
	switch {
	case at.condition == Missing && known && at.term == old.term:
		return true // an erased copy
	case at.condition == Corrupt && (known || index != g.Last+1):
		return known && at.term == old.term // a copy of an entry that is there
	case known && old.condition != Corrupt && old.term != at.term:
		// A new leader has overwritten it.
		for ; g.Last > index; g.Last-- {
			delete(g.entries, g.Last)
		}
	}
	g.entries[index], g.Last = at, max(g.Last, index)
	return true
}

// Has reports whether all entries from .. to of the group are intact or repaired.
func (g *GroupRemains) Has(from, to uint64) bool {
	for index := from; index <= to; index++ {
		if g.entries[index].condition < Repaired {
			return false
		}
	}
	return true
}

// Entry returns an entry of the group.
func (g *GroupRemains) Entry(index uint64) (Entry, Condition, error) {
	at := g.entries[index]
	if at.condition == Missing {
		return Entry{Index: index}, Missing, nil
	}
	if at.copied != nil {
		return *at.copied, at.condition, nil
	}
	var rec record
	s, b := at.segment, make([]byte, at.size)
	_, err := s.file.ReadAt(b, at.off)
	if v, _ := decodeRecord(b, s.h.life(), at.off, s.size, &rec); v != valid {
		return Entry{}, Missing, errors.Join(fmt.Errorf("wal: offset %d of %s reads differently each time", at.off, s.path), err)
	}
	_, e := rec.entry()
	return e, Intact, nil
}
