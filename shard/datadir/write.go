package datadir

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"

	"github.com/fastpaca/context-store/internal/planted"
	"github.com/fastpaca/context-store/wal/walfs"
)

// Written is a complete, synced snapshot file. It has a temporary name until Publish.
type Written struct {
	Snapshot
	TempPath string
	Size     int64
	// Fresh says that Publish has given these bytes the name. Otherwise an earlier attempt had got
	// that far, and its file stays. That has the same state, but not always the same bytes: messages
	// may have left memory since.
	Fresh bool
	// Named is Fresh, but also if the name could not be made durable.
	Named bool
}

// Write makes the output of fill a durable snapshot. A failure leaves at most a temporary file, which
// the next start removes, or the complete file under a name that is not durable yet.
func (d Dir) Write(group uint32, index uint64, fill func(io.Writer) error) (Written, error) {
	w, err := d.writeTemp(d.Snapshot(group, index), kindTemp, fill)
	if err != nil {
		return w, err
	}
	err = d.Publish(&w)
	return w, err
}

// Receive is Write without Publish, for a snapshot that has to be verified first.
func (d Dir) Receive(group uint32, index uint64, fill func(io.Writer) error) (Written, error) {
	return d.writeTemp(d.Snapshot(group, index), ".recv"+kindTemp, fill)
}

func (d Dir) writeTemp(s Snapshot, suffix kind, fill func(io.Writer) error) (Written, error) {
	path := s.Path + string(suffix)
	if err := d.remove(path); err != nil {
		return Written{}, err
	}
	disk := d.FS
	if d.Paced != nil {
		disk = d.Paced
	}
	f, err := disk.Create(path)
	if err != nil {
		return Written{}, fmt.Errorf("creating snapshot %s: %w", path, err)
	}
	w := &fileWriter{file: f}
	err = fill(w)
	sync := w.sync
	if planted.On(planted.SnapshotNotSynced) {
		sync = func() error { return nil }
	}
	if err == nil {
		err = sync()
	}
	err = cmp.Or(err, f.Close())
	if err == nil {
		return Written{Snapshot: s, TempPath: path, Size: w.size}, nil
	}
	_ = d.remove(path) // gives the space back on a full disk; else the next start does
	if w.syncErr != nil {
		return Written{}, d.checkSync(path, w.syncErr)
	}
	return Written{}, fmt.Errorf("writing snapshot %s: %w", path, err)
}

// Publish durably gives w its name, and sets w.Fresh.
func (d Dir) Publish(w *Written) error {
	err := d.FS.Rename(w.TempPath, w.Path)
	fresh := err == nil
	w.Named = fresh
	if errors.Is(err, fs.ErrExist) {
		err = d.remove(w.TempPath)
	}
	if err != nil {
		_ = d.remove(w.TempPath) // else the next start does
		return fmt.Errorf("naming snapshot %s: %w", w.Path, err)
	}
	if planted.On(planted.SnapshotNameNotSynced) {
		w.Fresh = fresh
		return nil
	}
	if err := d.SyncSnapshots(); err != nil {
		return err
	}
	w.Fresh = fresh
	return nil
}

// Discard removes a received snapshot that was rejected. If it was published, the removal is durable.
func (d Dir) Discard(w *Written) error {
	_ = d.remove(w.TempPath) // else the next start does
	if !w.Fresh {
		return nil
	}
	return d.removeDurably([]file{{path: w.Path}})
}

// syncEvery bounds the unsynced bytes of a snapshot: the log's own sync must not inherit a big flush.
const syncEvery = 1 << 20

// fileWriter writes a file from its start, with a sync every syncEvery bytes.
type fileWriter struct {
	file     walfs.File
	size     int64
	unsynced int
	syncErr  error
}

func (w *fileWriter) Write(p []byte) (int, error) {
	n, err := w.file.WriteAt(p, w.size)
	w.size += int64(n)
	w.unsynced += n
	if err == nil && w.unsynced >= syncEvery {
		err = w.sync()
	}
	return n, err
}

func (w *fileWriter) sync() error {
	w.unsynced = 0
	w.syncErr = w.file.Sync()
	return w.syncErr
}
