package wal

import (
	"errors"
	"fmt"
)

// The lock of the data directory keeps a second process out, but some mounts grant it twice. That
// process seals the active segment and begins the next, so no later start finds the records that
// this one adds. Its segment is usually a spare that this process still has open.
//
// So the log looks for such a segment every watchEvery, and before the steps that could destroy the
// other's data: sealing at a start, a rotation, a round of maintenance, and the end marker of Close.

// errSecondWriter is in the error that Options.Fatal gets. It never comes with ErrRemoved, after
// which a single node keeps running.
var errSecondWriter = errors.New("wal: another process writes to this data directory")

// checkSoleWriter fails if the directory has a segment that is newer than those of this log.
func (w *WAL) checkSoleWriter() error {
	if w.o.Manual {
		return nil // a simulation, or a tool that acknowledges no writes
	}
	// An error is no proof, as when descriptors are used up. A failing disk shows at the next write.
	names, _ := w.o.FS.List(w.o.Dir)
	return w.checkNoNewerSegment(names)
}

// checkNoNewerSegment is checkSoleWriter for the names that the directory had a moment ago.
func (w *WAL) checkNoNewerSegment(names []string) error {
	// A rotation sets newestID before the name exists, so this covers one that the listing saw.
	newest := w.newestID.Load()
	for _, name := range names {
		id, suffix, ok := parseName(name)
		if ok && suffix == segmentSuffix && id > newest {
			return fmt.Errorf("%w: it has begun %s, so the locks of this file system do not work, and writes since its start "+
				"may be lost; run one node per directory, on a local disk or a named Docker volume", errSecondWriter, segmentPath(w.o.Dir, id))
		}
	}
	return nil
}
