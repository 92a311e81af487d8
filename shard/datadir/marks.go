package datadir

import (
	"errors"
	"io/fs"
	"path/filepath"
	"slices"
)

// lostMark is the number in the .left mark of a replica that waits to be rebuilt. Builds that do not
// know it take it for the end of a forgotten log, so they do not let the replica vote either.
const lostMark = 1 << 63

// MarkLeft durably notes that this node has left a group, whose log ended at last. It then removes the
// group's other marks in snap/. A crash in between leaves both, and the greater counts.
func (d Dir) MarkLeft(group uint32, last uint64) error {
	if err := d.createMark(SnapDir(d.Path), kindLeft, group, last); err != nil {
		return err
	}
	if err := d.SyncSnapshots(); err != nil {
		return err
	}
	marks, err := d.listGroup(group, kindLeft)
	if err != nil {
		return err
	}
	return d.removeDurably(slices.DeleteFunc(marks, func(f file) bool { return f.number == last }))
}

// DropMarks durably removes the marks of all groups from snap/.
func (d Dir) DropMarks() error {
	files, err := d.list(SnapDir(d.Path))
	if err != nil {
		return err
	}
	return d.removeDurably(slices.DeleteFunc(files, func(f file) bool { return f.kind != kindLeft }))
}

// MarkLost durably notes that the replicas of some groups wait to be rebuilt, and since when.
// MarkLeft ends the wait, but the loss still counts for CountLosses.
func (d Dir) MarkLost(groups []uint32, nowMs int64) error {
	if err := d.makeDir(lostDir(d.Path)); err != nil {
		return err
	}
	for _, group := range groups {
		if err := d.createMark(lostDir(d.Path), kindLoss, group, uint64(nowMs)); err != nil {
			return err
		}
		if err := d.createMark(SnapDir(d.Path), kindLeft, group, lostMark); err != nil {
			return err
		}
	}
	return errors.Join(d.sync(lostDir(d.Path)), d.SyncSnapshots())
}

// CountLosses counts the losses of each group since a time, and removes the marks of older ones.
func (d Dir) CountLosses(sinceMs int64) (counts [Groups]int, err error) {
	files, err := d.listLost(kindLoss)
	if err != nil {
		return counts, err
	}
	var older []file
	for _, f := range files {
		if int64(f.number) >= sinceMs {
			counts[f.group]++
		} else {
			older = append(older, f)
		}
	}
	return counts, d.removeAll(older)
}

// MarkUnerased durably notes that the files of a shard may hold purged text that this node has reported
// as erased: its disk lost what it had synced, or it was no member for a while. The .left mark says the
// same until the replica votes again; this one lasts until the eraser is done.
func (d Dir) MarkUnerased(shard uint32) error {
	if err := d.makeDir(lostDir(d.Path)); err != nil {
		return err
	}
	if err := d.createMark(lostDir(d.Path), kindUnerased, shard, 0); err != nil {
		return err
	}
	return d.sync(lostDir(d.Path))
}

// ClearUnerased removes that mark, without a sync. If it comes back, the files are erased once more.
func (d Dir) ClearUnerased(shard uint32) error {
	return d.remove(filepath.Join(lostDir(d.Path), fileName(kindUnerased, shard, 0)))
}

// listLost returns the marks of one kind in lost/, which most nodes never create.
func (d Dir) listLost(k kind) ([]file, error) {
	files, err := d.list(lostDir(d.Path))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	return slices.DeleteFunc(files, func(f file) bool { return f.kind != k }), err
}

// createMark creates an empty file, which may exist already.
func (d Dir) createMark(dir string, k kind, group uint32, number uint64) error {
	f, err := d.FS.Create(filepath.Join(dir, fileName(k, group, number)))
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return f.Close()
}
