package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
)

// The erase journal makes overwriting records of a live segment atomic. A torn overwrite would look
// like corruption, so the new records are made durable here first, and Open writes them again. It
// has no user data: a new record is a short head followed by zeros. A torn journal is ignored,
// because no overwrite has begun then. A stale one is harmless, because it is bound to the salt of
// its segment and its entries stay dead.
//
// Layout, little-endian:
//
//	 0  magic    "fpera\r\n\x00"
//	 8  version  u32  1
//	12  id       u64  of the segment
//	20  mix      u64  life.mix of the segment
//	28  for each record: offset u32 | length u32 | head length u8 | head
//	    crc      u32  CRC32C of all bytes before it
const (
	journalName    = "erase.journal"
	journalMagic   = "fpera\r\n\x00"
	journalVersion = 1
	journalHeader  = 28
	patchHeader    = 9

	// journalPatches bounds the records of one journal, and with that its size to 200 KiB.
	journalPatches = 4096
	// patchesPerLock is how many records are overwritten while the writer is kept waiting.
	patchesPerLock = 64
)

// journal is a set of new records for one segment, by ascending offset.
type journal struct {
	life    life
	patches []patch
}

// patch is a record of length bytes at off: head, then zeros.
type patch struct {
	off, length int64
	head        []byte
}

func journalPath(dir string) string { return filepath.Join(dir, journalName) }

// add appends the erased form of the entry r at off, which has data. raw is its record, and is
// overwritten.
func (j *journal) add(off int64, r *record, raw []byte) {
	le := binary.LittleEndian
	raw = raw[:le.Uint32(raw[4:])]
	head := len(raw) - len(r.data)
	if tag := le.Uint16(raw[10:]); tag&tagEntryKind == 0 {
		// The kind takes the place of a data byte.
		le.PutUint16(raw[10:], tag|tagEntryKind)
		copy(raw[recordHead+1:], raw[recordHead:head])
		head++
	}
	raw[recordHead] = erasedKind
	clear(raw[head:])
	j.life.seal(raw, off)
	j.patches = append(j.patches, patch{off: off, length: int64(len(raw)), head: slices.Clone(raw[:head])})
}

func (j *journal) encode() []byte {
	le := binary.LittleEndian
	b := le.AppendUint32([]byte(journalMagic), journalVersion)
	b = le.AppendUint64(le.AppendUint64(b, j.life.id), j.life.mix)
	for _, p := range j.patches {
		b = le.AppendUint32(le.AppendUint32(b, uint32(p.off)), uint32(p.length))
		b = append(append(b, byte(len(p.head))), p.head...)
	}
	return le.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// decodeJournal returns the journal in b, which is empty if b is torn.
func decodeJournal(b []byte) (j journal, err error) {
	le := binary.LittleEndian
	end := len(b) - 4
	if end < journalHeader || string(b[:8]) != journalMagic || le.Uint32(b[end:]) != crc32.Checksum(b[:end], castagnoli) {
		return j, nil
	}
	if v := le.Uint32(b[8:]); v != journalVersion {
		return j, fmt.Errorf("has format version %d: %w", v, errNewer)
	}
	j.life = life{id: le.Uint64(b[12:]), mix: le.Uint64(b[20:]), version: formatVersion}
	for b = b[journalHeader:end]; len(b) > 0; {
		if len(b) < patchHeader || len(b) < patchHeader+int(b[8]) || le.Uint32(b[4:]) < uint32(b[8]) {
			return journal{}, errors.New("a record in it is incomplete")
		}
		next := patchHeader + int(b[8])
		j.patches = append(j.patches, patch{off: int64(le.Uint32(b)), length: int64(le.Uint32(b[4:])), head: b[patchHeader:next]})
		b = b[next:]
	}
	return j, nil
}

// commitJournal durably overwrites the records of j in their segment f, and empties j.
func (w *WAL) commitJournal(j *journal, f File, written *extent) error {
	if len(j.patches) == 0 {
		return nil
	}
	path := journalPath(w.o.Dir)
	if err := writeNew(w.o.FS, path, j.encode()); err != nil {
		return notBegun(fmt.Errorf("wal: write of %s: %w", path, err))
	}
	if err := w.syncDir(); err != nil {
		return err
	}
	if err := j.apply(f, written); err != nil {
		return fmt.Errorf("wal: erasing in %s: %w", segmentPath(w.o.Dir, j.life.id), err)
	}
	for _, p := range j.patches {
		w.count.erased.Add(uint64(p.length))
	}
	j.patches = j.patches[:0]
	if err := w.o.FS.Remove(path); err != nil {
		return fmt.Errorf("wal: remove %s: %w", path, err)
	}
	return nil
}

// writeNew creates a file with durable content, or leaves none.
func writeNew(fsys FS, path string, b []byte) error {
	f, err := fsys.Create(path)
	if err != nil {
		return err
	}
	if _, err = f.WriteAt(b, 0); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return errors.Join(err, fsys.Remove(path))
	}
	return nil
}

// apply writes the records to their segment f, and syncs it.
func (j *journal) apply(f File, written *extent) (err error) {
	var buf []byte
	for some := range slices.Chunk(j.patches, patchesPerLock) {
		written.mu.Lock()
		for i := 0; i < len(some) && err == nil; i++ {
			p := &some[i]
			buf = append(append(buf[:0], p.head...), make([]byte, int(p.length)-len(p.head))...)
			_, err = f.WriteAt(buf, p.off)
		}
		written.mu.Unlock()
		if err != nil {
			return err
		}
	}
	return f.Sync()
}

// pendingJournal returns the journal in dir. It is empty if there is none, or if its segment is
// gone. Records beyond the end of the segment are left out, so that a truncation is still noticed.
func pendingJournal(fsys FS, dir string) (journal, error) {
	path := journalPath(dir)
	f, err := fsys.Open(path)
	if errors.Is(err, fs.ErrNotExist) {
		return journal{}, nil
	} else if err != nil {
		return journal{}, fmt.Errorf("wal: open erase journal: %w", err)
	}
	defer f.Close()
	b, err := io.ReadAll(io.NewSectionReader(f, 0, journalHeader+journalPatches*(patchHeader+recordFront)+4))
	if err != nil {
		return journal{}, fmt.Errorf("wal: read of %s: %w", path, err)
	}
	j, err := decodeJournal(b)
	if errors.Is(err, errNewer) {
		return journal{}, fmt.Errorf("wal: %s %w", path, err)
	}
	if err != nil {
		return journal{}, &CorruptionError{Path: path, Reason: err.Error()}
	}
	s, err := fsys.Open(segmentPath(dir, j.life.id))
	if errors.Is(err, fs.ErrNotExist) {
		return journal{}, nil
	} else if err != nil {
		return journal{}, fmt.Errorf("wal: open segment: %w", err)
	}
	defer s.Close()
	size, err := s.Size()
	if err != nil || formerLife(s) != j.life {
		return journal{}, err
	}
	j.patches = slices.DeleteFunc(j.patches, func(p patch) bool { return p.off+p.length > size })
	return j, nil
}

// redoJournal finishes the overwrites that a crash interrupted. If the segment cannot be written,
// as on a read-only view, the journal stays and this run reads the segment through it.
func (w *WAL) redoJournal() error {
	j, err := pendingJournal(w.o.FS, w.o.Dir)
	if err != nil {
		return err
	}
	if len(j.patches) > 0 {
		path := segmentPath(w.o.Dir, j.life.id)
		// A killed process may have left the journal in the page cache only.
		err := withFile(w.o.FS, journalPath(w.o.Dir), File.Sync)
		if err == nil {
			err = withFile(w.o.FS, path, func(f File) error { return j.apply(f, &extent{}) })
		}
		if isNoSpace(err) {
			w.o.FS, w.erasures.blocked = patchedFS{w.o.FS, path, j.patches}, true
			return nil
		} else if err != nil {
			return fmt.Errorf("wal: erasing in %s: %w", path, err)
		}
	}
	if err := w.o.FS.Remove(journalPath(w.o.Dir)); err != nil {
		return fmt.Errorf("wal: remove erase journal: %w", err)
	}
	return nil
}

// withFile opens a file for the time of use.
func withFile(fsys FS, path string, use func(File) error) error {
	f, err := fsys.Open(path)
	if err != nil {
		return err
	}
	return errors.Join(use(f), f.Close())
}

// withJournal returns a view of fsys in which the journal in dir, if there is one, is applied.
func withJournal(fsys FS, dir string) (FS, error) {
	j, err := pendingJournal(fsys, dir)
	if len(j.patches) == 0 {
		return fsys, err
	}
	return patchedFS{fsys, segmentPath(dir, j.life.id), j.patches}, nil
}

// patchedFS applies patches to what is read from one file.
type patchedFS struct {
	FS
	path    string
	patches []patch
}

func (p patchedFS) Open(name string) (File, error) {
	f, err := p.FS.Open(name)
	if err != nil || name != p.path {
		return f, err
	}
	return patchedFile{f, p.patches}, nil
}

type patchedFile struct {
	File
	patches []patch
}

func (f patchedFile) ReadAt(b []byte, off int64) (int, error) {
	n, err := f.File.ReadAt(b, off)
	for _, p := range f.patches {
		from, to := max(p.off, off), min(p.off+p.length, off+int64(n))
		if from < to {
			part := b[from-off : to-off]
			clear(part)
			copy(part, p.head[min(from-p.off, int64(len(p.head))):])
		}
	}
	return n, err
}
