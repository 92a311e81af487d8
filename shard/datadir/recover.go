package datadir

import "fmt"

// Replica is what a start finds of one group.
type Replica struct {
	Newest   Snapshot
	Left     bool   // this node has left the group at some time
	LeftTo   uint64 // the end of its log then; 0 once it has made up for that
	Lost     bool   // see MarkLost
	Unerased bool   // see MarkUnerased
}

// Recover calls load with the files of each group, and removes what a crash has left behind. Older
// snapshots stay if load fails: where the log was not truncated yet, an operator can roll back to them.
func (d Dir) Recover(load func(replicas []Replica) error) error {
	if err := d.FS.MkdirAll(SnapDir(d.Path)); err != nil {
		return err
	}
	files, err := d.list(SnapDir(d.Path))
	if err != nil {
		return err
	}
	if len(files) > 0 {
		// A killed process may have left a name that is not durable. It must be, before an older
		// snapshot or the log before it is removed.
		if err := d.SyncSnapshots(); err != nil {
			return err
		}
	}
	replicas := make([]Replica, Groups)
	var older []file
	for _, f := range files {
		r := &replicas[f.group]
		switch {
		case f.kind == kindTemp:
			if err := d.remove(f.path); err != nil {
				return err
			}
		case f.kind == kindLeft && f.number == lostMark:
			r.Lost = true
		case f.kind == kindLeft:
			r.Left = true
			r.LeftTo = max(r.LeftTo, f.number)
		case f.kind == kindSnapshot:
			if r.Newest.Path != "" {
				// The crash came between a snapshot and the removal of the one before.
				older = append(older, file{path: r.Newest.Path})
			}
			r.Newest = f.snapshot()
		default:
			return fmt.Errorf("%s is not a snapshot of this version: move it out of the data directory", f.path)
		}
	}
	unerased, err := d.listLost(kindUnerased)
	if err != nil {
		return err
	}
	for _, f := range unerased {
		replicas[f.group].Unerased = true
	}
	if err := load(replicas); err != nil {
		return err
	}
	return d.removeAll(older)
}
