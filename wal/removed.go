package wal

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"time"

	"github.com/fastpaca/context-store/wal/walfs"
)

// A deleted file stays writable for as long as it is open, and its syncs succeed. Without the two
// checks here, a log whose directory was removed would report batches done that no start will find.

// ErrRemoved is in the error that Options.Fatal gets when files of the open log were deleted or
// moved.
var ErrRemoved = errors.New("wal: files of the log were deleted or moved while it was open")

// watchEvery is how often maintenance looks for the names of all live segments.
const watchEvery = time.Second

// checkLinked fails if the active segment was deleted. The writer calls it after each sync and
// before it reports batches done.
func (w *WAL) checkLinked() error {
	if f, ok := w.act.file.(walfs.LinkChecker); ok && f.Unlinked() {
		return fmt.Errorf("%w: %s is gone", ErrRemoved, w.act.path)
	}
	return nil
}

// checkNames fails the log if it has a second writer, or a live segment is not under its name. That
// covers what checkLinked cannot see: an idle log, older segments, a moved directory, and files that
// have another link. It belongs to maintenance, which alone removes segments.
func (w *WAL) checkNames() {
	w.tab.mu.Lock()
	segs := slices.Clone(w.tab.segs) // before the list: a segment has its name before it is here
	w.tab.mu.Unlock()
	names, err := w.o.FS.List(w.o.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return // no descriptor, for example; a failing disk shows at the next write
	}
	if err := w.checkNoNewerSegment(names); err != nil {
		w.fail(err)
		return
	}
	for _, s := range segs {
		path := segmentPath(w.o.Dir, s.id)
		if _, found := slices.BinarySearch(names, filepath.Base(path)); !found {
			w.fail(fmt.Errorf("%w: %s is gone", ErrRemoved, path))
			return
		}
	}
}

// withCause explains the error of an operation that found a file of the log missing, or its name
// taken. Either a second writer has renamed files, or they were removed.
func (w *WAL) withCause(err error) error {
	namesChanged := errors.Is(err, ErrRemoved) || errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrExist)
	if !namesChanged {
		return err // the disk has failed, and a listing might hang
	}
	if second := w.checkSoleWriter(); second != nil {
		return second
	}
	if errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%w: %w", ErrRemoved, err)
	}
	return err
}
