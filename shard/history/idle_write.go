package history

import (
	"fmt"
	"sync/atomic"

	"github.com/fastpaca/context-store/wal/walfs"
)

const (
	// partBytes of a record make a block.
	partBytes = 1 << 20
	// RecordMax bounds a record. A larger context stays in its shard's snapshot.
	RecordMax = 1 << 30
	// idleFileBytes is the size from which the next record begins a new file.
	idleFileBytes = 64 << 20
)

// IdleWriter adds records to a shard, in new files. Those of one kind come in the order of their Refs.
type IdleWriter struct {
	d       *Idle
	disk    walfs.FS // for the new files
	shard   uint32
	open    [kinds]*fileWriter // nil between two files
	full    []*idleFile        // that were finished before Commit
	counter *atomic.Uint64     // of bytes written
}

// Writer begins to add records to a shard. It makes no file before the first.
func (d *Idle) Writer(shard uint32) *IdleWriter { return d.WriterOn(d.store.opt.FS, shard) }

// WriterOn is Writer for a job that has a paced file system of its own.
func (d *Idle) WriterOn(disk walfs.FS, shard uint32) *IdleWriter {
	return &IdleWriter{d: d, disk: disk, shard: shard, counter: &d.written}
}

// Add adds a record, which is not kept.
func (w *IdleWriter) Add(ref Ref, record []byte) error {
	if len(record) == 0 || len(record) > RecordMax {
		return fmt.Errorf("a record of %d bytes cannot be stored", len(record))
	}
	file, err := w.fileFor(ref)
	if err != nil {
		return err
	}
	id := ref.Append(nil)
	for part := uint64(1); len(record) > 0; part++ {
		n := min(len(record), partBytes)
		if err := file.message(id, part, record[:n]); err != nil {
			return err
		}
		record = record[n:]
	}
	return file.flushBlock()
}

// Has is Idle.Has for the writer's shard.
func (w *IdleWriter) Has(ref Ref) bool { return w.d.Has(w.shard, ref) }

// addStored adds a record as the blocks that checkBlocks has verified.
func (w *IdleWriter) addStored(stored []byte) error {
	file, err := w.fileFor(ParseRef(stored[blockHeader:]))
	if err != nil {
		return err
	}
	for len(stored) > 0 {
		b := nextBlock(stored)
		part := block{id: b[blockHeader:][:RefBytes], first: le.Uint64(b[16:]), count: 1, raw: int(le.Uint32(b[8:]))}
		if err := file.copyBlock(&part, b); err != nil {
			return err
		}
		stored = stored[len(b):]
	}
	return nil
}

// fileFor returns the file for the next record: the current one of its kind, if that has room.
func (w *IdleWriter) fileFor(ref Ref) (_ *fileWriter, err error) {
	kind := ref.kind()
	if file := w.open[kind]; file != nil && file.size() < w.d.fileBytes {
		return file, nil
	}
	if err := w.finish(kind); err != nil {
		return nil, err
	}
	sh, s := &w.d.shards[w.shard], w.d.store
	sh.mu.Lock()
	sh.generation++
	generation := sh.generation
	sh.mu.Unlock()
	w.open[kind], err = newFileWriter(w.disk, w.d.dir, fileName(w.shard, generation, generation), w.shard, generation, generation, s.enc)
	return w.open[kind], err
}

// Commit makes all records durable and readable. SyncFailed tells whether an error allows to go on.
func (w *IdleWriter) Commit() error {
	for kind := range kinds {
		if err := w.finish(kind); err != nil {
			return err
		}
	}
	w.full = nil
	return nil
}

// finish makes the current file of a kind durable and readable.
func (w *IdleWriter) finish(kind int) error {
	file := w.open[kind]
	if file == nil {
		return nil
	}
	w.open[kind] = nil
	if err := file.finish(); err != nil {
		return err
	}
	f, err := w.d.index(file.name)
	if err != nil {
		return err
	}
	w.counter.Add(uint64(f.size))
	w.d.swap(w.shard, nil, f)
	w.full = append(w.full, f)
	return nil
}

// Abort removes what was not committed, so that attempts on a full disk leave nothing behind.
func (w *IdleWriter) Abort() {
	for _, file := range w.open {
		if file != nil {
			file.abort()
		}
	}
	clear(w.open[:])
	for _, f := range w.full {
		w.d.swap(w.shard, []*idleFile{f}, nil)
		_ = w.d.store.opt.FS.Remove(f.path) // or else Erase or the next start finds it
	}
	w.full = nil
}
