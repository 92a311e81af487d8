package wal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
)

// The end marker is a small file that says how far the log reaches at least. Segments alone cannot
// say that: a log without its newest segment, or with that segment cut between two records, looks
// like a complete log of an earlier time.
//
// It is overwritten in place and synced, always after what it describes is durable:
//
//   - when a segment has its name, before any record goes into it;
//   - when recovery is about to shorten the newest segment to its last record (sealed);
//   - on Close, with the end of the last batch.
//
// So no crash leaves a log that is shorter than the marker says. A crash can tear the marker, and a
// full disk can prevent it. The log is then judged without one, like the logs of versions that had
// none.
//
// The marker has the name of spare 0, which no real spare has, and not a spare's size. Versions
// that do not know it therefore delete it when they start. After a rollback and another upgrade
// there is no stale marker that contradicts what they did to the log.
//
// Layout, little-endian:
//
//	 0  magic    "fpend\r\n\x00"
//	 8  version  u32  1
//	12  sealed   u32  1: the file may have been shortened to end
//	16  id       u64  of the newest segment
//	24  salt     u64  as in its header
//	32  end      u64  its records are durable up to this offset
//	40  crc      u32  CRC32C of bytes 0..39
//	44  zeros to the end of the block
const (
	endMagic     = "fpend\r\n\x00"
	endVersion   = 1
	endCRCOffset = 40
	endBytes     = endCRCOffset + 4
)

// logEnd is the content of the end marker. The zero value means that there is none.
type logEnd struct {
	id, salt uint64
	end      int64
	sealed   bool
}

func endPath(dir string) string { return sparePath(dir, 0) }

func (e logEnd) encode() []byte {
	le := binary.LittleEndian
	b := le.AppendUint32([]byte(endMagic), endVersion)
	sealed := uint32(0)
	if e.sealed {
		sealed = 1
	}
	b = le.AppendUint32(b, sealed)
	b = le.AppendUint64(le.AppendUint64(le.AppendUint64(b, e.id), e.salt), uint64(e.end))
	b = le.AppendUint32(b, crc32.Checksum(b, castagnoli))
	return append(b, make([]byte, blockBytes-len(b))...)
}

// readEnd returns the end marker in dir. A missing or torn one is the zero value.
func readEnd(fsys FS, dir string) (logEnd, error) {
	f, err := fsys.Open(endPath(dir))
	if errors.Is(err, fs.ErrNotExist) {
		return logEnd{}, nil
	}
	if err != nil {
		return logEnd{}, fmt.Errorf("wal: open end marker: %w", err)
	}
	defer f.Close()
	var b [endBytes]byte
	if _, err := f.ReadAt(b[:], 0); err != nil && err != io.EOF {
		return logEnd{}, fmt.Errorf("wal: read of %s: %w", endPath(dir), err)
	}
	le := binary.LittleEndian
	if string(b[:8]) != endMagic || le.Uint32(b[8:]) != endVersion ||
		le.Uint32(b[endCRCOffset:]) != crc32.Checksum(b[:endCRCOffset], castagnoli) {
		return logEnd{}, nil
	}
	return logEnd{sealed: le.Uint32(b[12:]) == 1, id: le.Uint64(b[16:]), salt: le.Uint64(b[24:]), end: int64(le.Uint64(b[32:]))}, nil
}

// markEnd makes e the end marker, durably. If there is no room or no file descriptor for it, the
// log goes on without a marker until the next call.
func (w *WAL) markEnd(e logEnd) error {
	err := w.writeEnd(e)
	if isNoSpace(err) {
		// The old marker must go: it would call a segment truncated that recovery has shortened.
		if err = w.o.FS.Remove(endPath(w.o.Dir)); err == nil {
			err = w.syncDir()
		} else if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
	}
	if err != nil {
		return fmt.Errorf("wal: write of the end marker %s: %w", endPath(w.o.Dir), err)
	}
	return nil
}

func (w *WAL) writeEnd(e logEnd) error {
	f, err := w.o.FS.Open(endPath(w.o.Dir))
	created := errors.Is(err, fs.ErrNotExist)
	if created {
		f, err = w.o.FS.Create(endPath(w.o.Dir))
	}
	if err != nil {
		return err
	}
	defer f.Close()
	if _, err := f.WriteAt(e.encode(), 0); err != nil {
		return err
	}
	if err := f.Sync(); err != nil || !created {
		return err
	}
	return w.syncDir()
}

// checkNewestExists rejects a log whose newest segment is older than the one in the end marker.
func (r *recovery) checkNewestExists() error {
	if n := len(r.ids); r.end.id == 0 || n > 0 && r.ids[n-1] >= r.end.id {
		return nil
	}
	missing := &foundSegment{path: segmentPath(r.w.o.Dir, r.end.id)}
	return missing.corrupt(foundNewestMissing, 0, "the newest segment is missing")
}

// checkEnd rejects a newest segment s that has lost its end. What follows its last valid record has
// been accepted as a torn tail, or as zeros.
func (r *recovery) checkEnd(s *foundSegment) error {
	short := s.size < s.h.segmentBytes
	if r.end.id != s.h.id {
		// No marker, or a crash came between the name of s and its marker. One trace is left:
		// recovery pads a segment that it shortens to a block only after it has begun the next.
		if short && s.size > s.end && s.size == alignUp(s.end, blockBytes) {
			missing := &foundSegment{path: segmentPath(r.w.o.Dir, s.h.id+1)}
			return missing.corrupt(foundNewestMissing, 0, "the file is missing, or %s was truncated", s.path)
		}
		return nil
	}
	switch {
	case r.end.salt != s.h.salt:
		return s.corrupt(foundChainBroken, 24, "the end marker %s is of another segment %x", endPath(r.w.o.Dir), s.h.id)
	case s.end < r.end.end:
		return s.corrupt(foundEndLost, s.end, "the records end here, they were durable up to %d", r.end.end)
	case short && !r.end.sealed && s.size < s.end+alignBytes:
		// Zeros in place of the next record's checksum and length would prove the end.
		return s.corrupt(foundEndLost, s.end, "the file is truncated: it has %d bytes, it was created with %d", s.size, s.h.segmentBytes)
	}
	return nil
}
