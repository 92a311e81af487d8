package history

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/fastpaca/context-store/internal/bitfix"
	"github.com/fastpaca/context-store/internal/pace"
	"github.com/fastpaca/context-store/wal/walfs"
)

// A read waits up to descriptorTries times descriptorPause for a free file descriptor.
const (
	descriptorTries = 500
	descriptorPause = 10 * time.Millisecond
)

// Read appends a record to dst. An error names the file.
func (d *Idle) Read(dst []byte, shard uint32, ref Ref) ([]byte, error) {
	room := d.store.rooms.Get().(*rooms)
	defer d.store.putRooms(room)
	at := len(dst)
	err := d.withCopy(shard, ref, room, func(stored []byte) (problem string) {
		dst, problem = d.decode(dst[:at], ref, stored, room)
		return problem
	})
	return dst, err
}

// Check reads a record and verifies its checksums. It returns the bytes that it takes on disk.
func (d *Idle) Check(shard uint32, ref Ref) (size int, err error) { return d.Scrub(shard, ref, nil) }

// Scrub is Check in steps.
func (d *Idle) Scrub(shard uint32, ref Ref, steps pace.Stepper) (size int, err error) {
	room := d.store.rooms.Get().(*rooms)
	defer d.store.putRooms(room)
	room.steps = steps
	stored, err := d.stored(shard, ref, room)
	return len(stored), err
}

// stored returns the verified blocks of a record. They lie in room.
func (d *Idle) stored(shard uint32, ref Ref, room *rooms) (blocks []byte, err error) {
	err = d.withCopy(shard, ref, room, func(stored []byte) string {
		blocks = stored
		return checkBlocks(ref, stored)
	})
	return blocks, err
}

// withCopy gives use one copy of a record after the other, the newest first, until it finds no
// problem with one. Copies that failed before are tried again: the disk may have recovered.
func (d *Idle) withCopy(shard uint32, ref Ref, room *rooms, use func(stored []byte) (problem string)) error {
	for {
		files := d.list(shard)
		var failed error
		for _, f := range slices.Backward(files) {
			r := f.find(ref)
			if r == nil {
				continue
			}
			err := d.useCopy(f, r, room, use)
			if err == nil || walfs.UsedUp(err) {
				return err
			}
			failed = cmp.Or(failed, err)
		}
		if !slices.Equal(files, d.list(shard)) {
			continue // compacted or repaired meanwhile
		}
		if d.onDamage != nil {
			d.onDamage(shard)
		}
		return cmp.Or(failed, d.unreadable(shard), fmt.Errorf("a file of shard %d is missing from %s", shard, d.dir))
	}
}

// useCopy reads one copy for use, and notes whether it is intact.
func (d *Idle) useCopy(f *idleFile, r *idleRecord, room *rooms, use func(stored []byte) (problem string)) error {
	err := d.readCopy(f, r, room)
	if walfs.UsedUp(err) {
		return err
	}
	if err == nil {
		problem := use(room.stored)
		if problem == "" {
			r.state.CompareAndSwap(recordCorrupt, recordPresumed)
			return nil
		}
		err = &DamagedError{Path: f.path, Offset: int64(r.offset), Reason: problem}
	}
	r.state.CompareAndSwap(recordPresumed, recordCorrupt)
	return err
}

// readCopy reads the blocks of r into room.stored.
func (d *Idle) readCopy(f *idleFile, r *idleRecord, room *rooms) error {
	file, err := d.store.opt.FS.Open(f.path)
	for try := 0; walfs.UsedUp(err) && try < descriptorTries; try++ {
		time.Sleep(descriptorPause)
		file, err = d.store.opt.FS.Open(f.path)
	}
	if err != nil {
		return err
	}
	defer func() { _ = file.Close() }() // only read
	room.stored = slices.Grow(room.stored[:0], int(r.length))[:r.length]
	switch n, err := room.steps.ReadAt(file, room.stored, int64(r.offset)); {
	case n == len(room.stored):
		return nil
	case errors.Is(err, io.EOF):
		return &DamagedError{Path: f.path, Offset: int64(r.offset), Reason: "the file is shorter than its index says"}
	default:
		return fmt.Errorf("reading %s at offset %d: %w", f.path, r.offset, err)
	}
}

// nextBlock returns the first block of stored by its header, or nil if that cannot be one.
func nextBlock(stored []byte) []byte {
	if len(stored) < blockHeader+RefBytes {
		return nil
	}
	if n := blockHeader + RefBytes + uint64(le.Uint32(stored[4:])); n <= uint64(len(stored)) {
		return stored[:n]
	}
	return nil
}

// checkBlocks verifies, without decompressing them, that stored are intact parts of ref in order.
func checkBlocks(ref Ref, stored []byte) (problem string) {
	for part := uint64(1); len(stored) > 0 || part == 1; part++ {
		b := nextBlock(stored)
		if b == nil || le.Uint32(b) != checksum(b[4:]) {
			return "checksum of a block"
		}
		if b[24] != RefBytes || ParseRef(b[blockHeader:]) != ref || le.Uint64(b[16:]) != part || le.Uint32(b[12:]) != 1 {
			return "a block is not the one that the index names"
		}
		stored = stored[len(b):]
	}
	return ""
}

// decode appends the record whose blocks are stored to dst.
func (d *Idle) decode(dst []byte, ref Ref, stored []byte, room *rooms) (_ []byte, problem string) {
	if problem = checkBlocks(ref, stored); problem != "" {
		return dst, problem
	}
	for len(stored) > 0 {
		b := nextBlock(stored)
		var part block
		part, room.raw, problem = parseBlock(b, room.raw, d.store.dec, room.steps)
		if problem != "" {
			return dst, problem
		}
		dst, stored = append(dst, part.text...), stored[len(b):]
	}
	return dst, ""
}

// All returns every record of a shard that an index lists, live or not, the newest first.
func (d *Idle) All(shard uint32) (refs []Ref) {
	for _, f := range slices.Backward(d.list(shard)) {
		for i := range f.records {
			refs = append(refs, f.records[i].ref())
		}
	}
	return refs
}

// Salvage is Read that also corrects one flipped bit in each block, in memory. It is for an
// operator's rescue: a running node never repairs data by its checksum.
func (d *Idle) Salvage(dst []byte, shard uint32, ref Ref) ([]byte, error) {
	var room rooms
	at := len(dst)
	err := d.withCopy(shard, ref, &room, func(stored []byte) (problem string) {
		stored = bytes.Clone(stored)
		for rest := stored; len(rest) > blockHeader; {
			b := rest // a record of one part: its length may be what is wrong
			if first := nextBlock(rest); first != nil && len(rest)-len(first) > blockHeader && le.Uint32(rest[8:]) > partBytes {
				b = first
			}
			if sum := checksum(b[4:]); sum != le.Uint32(b) && bitfix.Repair(b[4:], sum, le.Uint32(b)) {
				le.PutUint32(b, checksum(b[4:]))
			}
			rest = rest[len(b):]
		}
		dst, problem = d.decode(dst[:at], ref, stored, &room)
		return problem
	})
	return dst, err
}

// roomsRetain is the most memory that goes back into the pool: a record may be a gigabyte.
const roomsRetain = 4 << 20

func (s *Store) putRooms(r *rooms) {
	r.steps = nil
	if cap(r.stored)+cap(r.raw) <= roomsRetain {
		s.rooms.Put(r)
	}
}
