// Package datadir owns the layout of a node's data directory, and all files in snap/ and lost/:
//
//	wal/                         the log (package wal)
//	history/, idle/              the cold tier (package history)
//	snap/GROUP-INDEX.snap        a snapshot of a group at an index of its log
//	snap/*.tmp                   a snapshot that is being written or received
//	snap/GROUP-LAST.left         this node left the group when its log ended at LAST
//	lost/GROUP-TIME              the replica lost acknowledged entries at that time
//	lost/GROUP.unerased          its files may hold purged text that it has reported as erased
//
// The last three are marks. A mark is an empty file whose name says everything, so it cannot be torn.
//
// A failed sync ends the process, unless it failed for lack of space or file descriptors. The kernel
// may have dropped the changes, so a later sync could succeed and mean nothing.
package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"slices"

	"github.com/fastpaca/context-store/wal/walfs"
)

// Dir is a data directory. The caller keeps operations on the files of one group apart, except where a
// method says otherwise.
type Dir struct {
	FS   walfs.FS
	Path string
	// Paced creates the snapshot files, so that writing them yields to requests. nil means FS.
	Paced walfs.FS
	// Listings, if not nil, finds the files of a group. FS and Paced must then write through it.
	Listings *Listings
	// Fatal is called after a failed sync, whose error is also returned. It may be nil for a caller
	// that stops at any error.
	Fatal func(error)
}

// SyncSnapshots makes the names in snap/ durable.
func (d Dir) SyncSnapshots() error { return d.sync(SnapDir(d.Path)) }

// Create makes snap/ if it is missing, and makes the names of all subdirectories durable.
func (d Dir) Create() error { return d.makeDir(SnapDir(d.Path)) }

func (d Dir) makeDir(dir string) error {
	if err := d.FS.MkdirAll(dir); err != nil {
		return err
	}
	return d.sync(d.Path)
}

func (d Dir) sync(dir string) error { return d.checkSync(dir, d.FS.SyncDir(dir)) }

// checkSync handles the result of every sync, of a file or a directory.
func (d Dir) checkSync(path string, err error) error {
	if err == nil {
		return nil
	}
	err = fmt.Errorf("syncing %s: %w", path, err)
	if d.Fatal != nil && !walfs.UsedUp(err) {
		d.Fatal(err)
	}
	return err
}

// list returns the files of dir, ordered by group and number.
func (d Dir) list(dir string) ([]file, error) {
	names, err := d.FS.List(dir)
	if err != nil {
		return nil, err
	}
	var files []file
	for _, name := range names {
		files = append(files, parse(dir, name))
	}
	return files, nil
}

// listGroup returns the files of these kinds that a group has in snap/.
func (d Dir) listGroup(group uint32, kinds ...kind) ([]file, error) {
	listings := d.Listings
	if listings == nil {
		listings = NewListings(d.FS) // for this call alone
	}
	dir := SnapDir(d.Path)
	names, err := listings.ListGroup(dir, group)
	var files []file
	for _, name := range names {
		f := parse(dir, name)
		if slices.Contains(kinds, f.kind) {
			files = append(files, f)
		}
	}
	return files, err
}

// remove removes a file, which may be gone already: the snapshotter and the eraser both remove old
// snapshots.
func (d Dir) remove(path string) error {
	err := d.FS.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func (d Dir) removeAll(files []file) error {
	for _, f := range files {
		if err := d.remove(f.path); err != nil {
			return err
		}
	}
	return nil
}

// removeDurably removes files of snap/.
func (d Dir) removeDurably(files []file) error {
	if err := d.removeAll(files); err != nil {
		return err
	}
	return d.SyncSnapshots()
}
