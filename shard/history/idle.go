package history

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"unsafe"
)

// Idle contexts. The encoded state of an idle context, its record, is stored in the file format of
// old messages (format.go), in a directory of its own. The id in the file is the record's Ref, and
// the "messages" are its parts of partBytes, one in each block.
//
// A Ref names content, not a location. So snapshots stay valid while files are compacted, replicas
// can tell which records another one lacks, and any copy repairs a corrupt record. Which records
// are live is known to the snapshots alone; the caller passes that in.
//
// Files are not kept open: a store of a terabyte has tens of thousands.

// Ref names a record within its shard.
type Ref struct {
	Ordinal uint32 // of the context, in the order of creation
	Sum     uint64 // of the record; never 0
}

// RefBytes is the length of an encoded Ref.
const RefBytes = 12

// Append appends the encoding of r, which sorts like Compare.
func (r Ref) Append(dst []byte) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(dst, r.Ordinal), r.Sum)
}

// ParseRef decodes the first RefBytes of b.
func ParseRef(b []byte) Ref {
	return Ref{Ordinal: binary.BigEndian.Uint32(b), Sum: binary.BigEndian.Uint64(b[4:])}
}

// Compare orders by Ordinal, then by Sum.
func (r Ref) Compare(o Ref) int {
	return cmp.Or(cmp.Compare(r.Ordinal, o.Ordinal), cmp.Compare(r.Sum, o.Sum))
}

// Refs is a sorted set.
type Refs []Ref

// Has reports whether ref is in the set.
func (s Refs) Has(ref Ref) bool {
	_, found := slices.BinarySearchFunc(s, ref, Ref.Compare)
	return found
}

// Of returns the Refs of one context.
func (s Refs) Of(ordinal uint32) Refs {
	from, _ := slices.BinarySearchFunc(s, Ref{Ordinal: ordinal}, Ref.Compare)
	to := from
	for to < len(s) && s[to].Ordinal == ordinal {
		to++
	}
	return s[from:to:to]
}

// Within returns the Refs of the contexts in a span.
func (s Refs) Within(span Span) Refs {
	from, _ := slices.BinarySearchFunc(s, Ref{Ordinal: span.From}, Ref.Compare)
	to, _ := slices.BinarySearchFunc(s, Ref{Ordinal: span.To}, Ref.Compare)
	return s[from:to:to]
}

// SortRefs makes a set of refs, in place.
func SortRefs(refs []Ref) Refs {
	slices.SortFunc(refs, Ref.Compare)
	return slices.Compact(refs)
}

// Idle holds the records of the idle contexts of a node. Reads are for any goroutine. Per shard,
// the caller runs Compact, Reclaim, Erase and Forget neither beside each other nor beside a writer.
type Idle struct {
	store     *Store
	dir       string
	onDamage  func(shard uint32)
	shards    []idleShard
	fileBytes int64 // idleFileBytes; less in tests

	files, bytes, records      atomic.Int64
	written, compacted, erased atomic.Uint64
	erasedParts                atomic.Uint64
}

type idleShard struct {
	mu         sync.RWMutex
	files      []*idleFile // by generation; replaced, never changed
	generation uint64      // the highest in use
	unreadable error       // of a file whose index is corrupt, until that is removed
}

// idleFile is the index of a file.
type idleFile struct {
	path        string
	generation  uint64
	size        int64
	recordBytes int64
	records     []idleRecord // by Ref
}

// idleRecord is where the blocks of a record lie: 24 bytes of memory for each record.
type idleRecord struct {
	sum            uint64
	ordinal        uint32
	offset, length uint32
	state          atomic.Uint32
}

// What is known of a record in this life of the process.
const (
	recordPresumed = iota // intact, for all that is known
	recordCorrupt
	recordErased // overwritten with zeros, durably
)

func (r *idleRecord) ref() Ref     { return Ref{r.ordinal, r.sum} }
func (r *idleRecord) usable() bool { return r.state.Load() == recordPresumed }

func (f *idleFile) find(ref Ref) *idleRecord {
	from, to := 0, len(f.records)
	for from < to {
		mid := (from + to) / 2
		switch order := f.records[mid].ref().Compare(ref); {
		case order == 0:
			return &f.records[mid]
		case order < 0:
			from = mid + 1
		default:
			to = mid
		}
	}
	return nil
}

// IdleStats are counters since the start, and what is on disk.
type IdleStats struct {
	Files, Bytes                              int64
	WrittenBytes, CompactedBytes, ErasedBytes uint64
	ErasedParts                               uint64
}

// Stats returns the current figures.
func (d *Idle) Stats() IdleStats {
	return IdleStats{d.files.Load(), d.bytes.Load(), d.written.Load(), d.compacted.Load(), d.erased.Load(), d.erasedParts.Load()}
}

// IndexBytes returns the memory of the files' indexes.
func (d *Idle) IndexBytes() int64 { return d.records.Load() * int64(unsafe.Sizeof(idleRecord{})) }

// OpenIdle reads the indexes of the files in dir, and removes unfinished files. A file with a
// corrupt index is left out: Missing tells whether that matters. onDamage is told when a record
// could not be read; it must not block.
func (s *Store) OpenIdle(dir string, onDamage func(shard uint32)) (*Idle, error) {
	d := &Idle{store: s, dir: dir, onDamage: onDamage, shards: make([]idleShard, len(s.shards)), fileBytes: idleFileBytes}
	disk := s.opt.FS
	if err := disk.MkdirAll(dir); err != nil {
		return nil, err
	}
	names, err := disk.List(dir)
	if err == nil && len(names) > 0 {
		err = disk.SyncDir(dir) // a killed process may have left a name that is not durable
	}
	for _, name := range names { // sorted: by shard, then by generation
		if err == nil {
			err = d.adopt(name)
		}
	}
	return d, err
}

// adopt takes a file that the start has found.
func (d *Idle) adopt(name string) error {
	path := filepath.Join(d.dir, name)
	if strings.HasSuffix(name, tmpSuffix) {
		return d.store.opt.FS.Remove(path)
	}
	shard, generation, _, ok := parseName(name)
	if !ok || int(shard) >= len(d.shards) {
		return fmt.Errorf("%s is not a file of idle contexts: move it out of the data directory", path)
	}
	sh := &d.shards[shard]
	sh.generation = max(sh.generation, generation)
	f, err := d.index(name)
	if damage := (*DamagedError)(nil); errors.As(err, &damage) {
		sh.unreadable = err
		return nil
	}
	if err == nil {
		d.swap(shard, nil, f)
	}
	return err
}

// index reads the index of a file.
func (d *Idle) index(name string) (*idleFile, error) {
	h, err := openFile(d.store.opt.FS, d.dir, name)
	if err != nil {
		return nil, err
	}
	defer h.release()
	f := &idleFile{path: h.path, generation: h.from, size: h.size}
	f.records = make([]idleRecord, 0, min(h.foot.blocks, uint64(h.size)/blockHeader))
	for sc := (scan{h: h}); ; {
		if err := sc.advance(); err != nil || sc.done {
			return f, err
		}
		if !f.add(&sc.it.e) {
			return nil, h.damaged(sc.it.at, "the index does not list records")
		}
	}
}

// add appends the next block to the index, and reports whether it can follow the one before.
func (f *idleFile) add(e *entry) bool {
	limit := min(uint64(f.size), 1<<32-1)
	if len(e.id) != RefBytes || e.count != 1 || e.offset > limit || e.length > limit-e.offset {
		return false
	}
	f.recordBytes += int64(e.length)
	ref, n := ParseRef([]byte(e.id)), len(f.records)
	if e.first == 1 {
		f.records = append(f.records, idleRecord{sum: ref.Sum, ordinal: ref.Ordinal, offset: uint32(e.offset), length: uint32(e.length)})
		return n == 0 || f.records[n-1].ref().Compare(ref) < 0 && f.records[n-1].end() <= e.offset
	}
	if n == 0 || f.records[n-1].ref() != ref || f.records[n-1].end() != e.offset {
		return false
	}
	f.records[n-1].length += uint32(e.length)
	return true
}

func (r *idleRecord) end() uint64 { return uint64(r.offset) + uint64(r.length) }

// list returns the current files of a shard, the oldest first.
func (d *Idle) list(shard uint32) []*idleFile {
	sh := &d.shards[shard]
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	return sh.files
}

// swap takes gone off the list of a shard and puts added, if not nil, on it.
func (d *Idle) swap(shard uint32, gone []*idleFile, added *idleFile) {
	sh := &d.shards[shard]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	files := slices.DeleteFunc(slices.Clone(sh.files), func(f *idleFile) bool { return slices.Contains(gone, f) })
	for _, f := range gone {
		d.files.Add(-1)
		d.bytes.Add(-f.size)
		d.records.Add(-int64(cap(f.records)))
	}
	if added != nil {
		files = append(files, added)
		slices.SortFunc(files, func(a, b *idleFile) int { return cmp.Compare(a.generation, b.generation) })
		d.files.Add(1)
		d.bytes.Add(added.size)
		d.records.Add(int64(cap(added.records)))
	}
	sh.files = files
}

// Empty reports whether a shard has no files.
func (d *Idle) Empty(shard uint32) bool { return len(d.list(shard)) == 0 && d.unreadable(shard) == nil }

func (d *Idle) unreadable(shard uint32) error {
	sh := &d.shards[shard]
	sh.mu.RLock()
	defer sh.mu.RUnlock()
	return sh.unreadable
}

// usableCopy returns the newest copy of a record that is not known to be corrupt or erased.
func usableCopy(files []*idleFile, ref Ref) (*idleFile, *idleRecord) {
	for _, f := range slices.Backward(files) {
		if r := f.find(ref); r != nil && r.usable() {
			return f, r
		}
	}
	return nil, nil
}

// Has reports whether a record has a usable copy. It reads no file.
func (d *Idle) Has(shard uint32, ref Ref) bool {
	_, r := usableCopy(d.list(shard), ref)
	return r != nil
}

// Missing returns those of refs that have no usable copy. It reads no file.
func (d *Idle) Missing(shard uint32, refs Refs) (missing Refs) {
	found := make([]bool, len(refs))
	for _, f := range d.list(shard) {
		for i := range f.records {
			if r := &f.records[i]; r.usable() {
				if at, ok := slices.BinarySearchFunc(refs, r.ref(), Ref.Compare); ok {
					found[at] = true
				}
			}
		}
	}
	for i, ref := range refs {
		if !found[i] {
			missing = append(missing, ref)
		}
	}
	return missing
}

// Held returns the records of a shard that have a usable copy.
func (d *Idle) Held(shard uint32) Refs {
	var refs []Ref
	for _, f := range d.list(shard) {
		for i := range f.records {
			if r := &f.records[i]; r.usable() {
				refs = append(refs, r.ref())
			}
		}
	}
	return SortRefs(refs)
}

// Forget removes the files of a shard, durably.
func (d *Idle) Forget(shard uint32) error {
	d.swap(shard, d.list(shard), nil)
	return d.removeUnlisted(shard)
}

// removeUnlisted removes the files of a shard that are not on its list, durably: those that were
// compacted, those with a corrupt index, and what failed writers have left.
func (d *Idle) removeUnlisted(shard uint32) error {
	disk, files := d.store.opt.FS, d.list(shard)
	err := d.store.removeOthers(d.dir, shard, func(path string) bool {
		return slices.ContainsFunc(files, func(f *idleFile) bool { return f.path == path })
	})
	if err != nil {
		return err
	}
	if err := disk.SyncDir(d.dir); err != nil {
		return &syncError{err}
	}
	sh := &d.shards[shard]
	sh.mu.Lock()
	defer sh.mu.Unlock()
	sh.unreadable = nil
	return nil
}
