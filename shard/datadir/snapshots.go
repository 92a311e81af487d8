package datadir

import (
	"path/filepath"
	"slices"
)

// OpenTries bounds the attempts to read a snapshot that newer ones keep replacing.
const OpenTries = 3

// Snapshot names a snapshot file. The zero value means none.
type Snapshot struct {
	Path  string
	Group uint32
	Index uint64
}

// Snapshot returns the name of the snapshot of a group at an index, which need not exist.
func (d Dir) Snapshot(group uint32, index uint64) Snapshot {
	path := filepath.Join(SnapDir(d.Path), fileName(kindSnapshot, group, index))
	return Snapshot{Path: path, Group: group, Index: index}
}

func (f file) snapshot() Snapshot { return Snapshot{Path: f.path, Group: f.group, Index: f.number} }

// Snapshots returns the snapshots of a group, oldest first. It may run beside any other method.
func (d Dir) Snapshots(group uint32) (snapshots []Snapshot, err error) {
	files, err := d.listGroup(group, kindSnapshot)
	for _, f := range files {
		snapshots = append(snapshots, f.snapshot())
	}
	return snapshots, err
}

// Newest returns the newest snapshot of each group that has one.
func (d Dir) Newest() (map[uint32]Snapshot, error) {
	files, err := d.list(SnapDir(d.Path))
	newest := map[uint32]Snapshot{}
	for _, f := range files {
		if f.kind == kindSnapshot {
			newest[f.group] = f.snapshot()
		}
	}
	return newest, err
}

// RemoveOlder removes the snapshots of a group that are older than keep. It may run beside any other
// method.
func (d Dir) RemoveOlder(keep Snapshot) error {
	files, err := d.listGroup(keep.Group, kindSnapshot)
	if err != nil {
		return err
	}
	at := slices.IndexFunc(files, func(f file) bool { return f.number == keep.Index })
	if at < 0 {
		// The group was forgotten since. If it is a member again, a leader may have sent it an
		// older snapshot, on which its log relies.
		return nil
	}
	return d.removeAll(files[:at])
}

// KeepNewest durably removes all snapshots of a group but the newest, unfinished ones too.
func (d Dir) KeepNewest(group uint32) error {
	files, err := d.listGroup(group, kindSnapshot, kindTemp)
	if err != nil {
		return err
	}
	if len(files) > 1 {
		// The sync after the rename of the newest may have failed for lack of space.
		if err := d.SyncSnapshots(); err != nil {
			return err
		}
	}
	for i, f := range slices.Backward(files) {
		if f.kind == kindSnapshot {
			files = slices.Delete(files, i, i+1)
			break
		}
	}
	return d.removeDurably(files)
}

// RemoveSnapshots durably removes all snapshots of a group.
func (d Dir) RemoveSnapshots(group uint32) error {
	files, err := d.listGroup(group, kindSnapshot)
	if err != nil {
		return err
	}
	return d.removeDurably(files)
}
