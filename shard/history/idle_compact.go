package history

import (
	"cmp"
	"errors"
	"io/fs"
	"slices"

	"github.com/fastpaca/context-store/internal/pace"
	"github.com/fastpaca/context-store/wal/walfs"
)

// Compaction copies the live records of some files to a new one, and removes those files. It picks
// files that are at least half garbage, or else compactFanIn small ones of similar size. So the
// files take at most twice their live records, and a record that stays idle is copied at most once
// for each size class. A crash leaves two copies of some records, of which the older is garbage.
//
// A file is also due once a third of it is erased: an operator who purges expects the space back, and
// the rest of the file may never change. That copies at most two bytes for each one that it frees.
// After a start, erased records count as plain garbage until the shard's next erasure.
const (
	compactFanIn = 16
	// smallFileBytes is the size from which a file is rewritten only for its garbage.
	smallFileBytes = 16 << 20
	// sizeClasses below smallFileBytes, each compactFanIn times smaller than the next.
	sizeClasses = 3
)

// fileUse is how much of a file is live.
type fileUse struct {
	file          *idleFile
	live, garbage int64
	erased        int64 // a part of garbage
}

func (u fileUse) wasteful() bool { return u.garbage >= u.live || 2*u.erased >= u.live }

// uses returns the files that can be compacted: not those with the only copy of a corrupt record,
// which a rescue may still want.
func uses(files []*idleFile, live Refs) (list []fileUse) {
	counted := make([]bool, len(live))
	for _, f := range slices.Backward(files) {
		u, keep := fileUse{file: f}, false
		for i := range f.records {
			r := &f.records[i]
			at, isLive := slices.BinarySearchFunc(live, r.ref(), Ref.Compare)
			if isLive && r.usable() && !counted[at] {
				counted[at] = true
				u.live += int64(r.length)
				continue
			}
			u.garbage += int64(r.length)
			if r.state.Load() == recordErased {
				u.erased += int64(r.length)
			}
			if isLive && !r.usable() {
				_, other := usableCopy(files, r.ref())
				keep = keep || other == nil
			}
		}
		if !keep {
			list = append(list, u)
		}
	}
	slices.Reverse(list)
	return list
}

// pickVictims chooses the files to compact next, with about idleFileBytes of live records at most.
func pickVictims(list []fileUse) (victims []*idleFile) {
	var wasteful []fileUse
	var classes [sizeClasses][]fileUse
	for _, u := range list {
		if u.wasteful() {
			wasteful = append(wasteful, u)
		} else if class := sizeClass(u.live); class >= 0 {
			classes[class] = append(classes[class], u)
		}
	}
	for _, class := range slices.Backward(classes[:]) {
		if len(wasteful) == 0 && len(class) >= compactFanIn {
			wasteful = class
		}
	}
	total := int64(0)
	for _, u := range wasteful {
		if total < idleFileBytes || u.live == 0 {
			victims, total = append(victims, u.file), total+u.live
		}
	}
	return victims
}

// sizeClass is 0 for the largest of the small files, and -1 for those that are not small.
func sizeClass(size int64) int {
	class := -1
	for limit := int64(smallFileBytes); size < limit && class < sizeClasses-1; limit /= compactFanIn {
		class++
	}
	return class
}

// CompactionDue reports whether Compact would have work if exactly these records were live. It
// reads no file.
func (d *Idle) CompactionDue(shard uint32, live Refs) bool {
	return d.unreadable(shard) != nil || len(pickVictims(uses(d.list(shard), live))) > 0
}

// Compact does one compaction in a shard, if one is due, and returns the bytes that it wrote. live
// must hold every record that a snapshot of the shard refers to, on disk or in use. disk paces it.
func (d *Idle) Compact(disk walfs.FS, shard uint32, live Refs) (worked bool, wrote int64, err error) {
	if d.unreadable(shard) != nil && len(d.Missing(shard, live)) == 0 {
		return true, 0, d.removeUnlisted(shard)
	}
	victims := pickVictims(uses(d.list(shard), live))
	if len(victims) == 0 {
		return false, 0, nil
	}
	return d.rewrite(disk, shard, victims, live)
}

// Reclaim is Compact for a full disk. It rewrites the wasteful files one at a
// time, those with the fewest live bytes first, so that each makes room for the next. A file
// without live records needs no room. It stops after about idleFileBytes.
func (d *Idle) Reclaim(shard uint32, live Refs) (worked bool, wrote int64, err error) {
	list := uses(d.list(shard), live)
	slices.SortStableFunc(list, func(a, b fileUse) int { return cmp.Compare(a.live, b.live) })
	for _, u := range list {
		if u.wasteful() && err == nil && wrote < idleFileBytes {
			done, n, failed := d.rewrite(d.store.opt.FS, shard, []*idleFile{u.file}, live)
			worked, wrote, err = worked || done, wrote+n, failed
		}
	}
	return worked, wrote, err
}

// rewrite replaces victims by files with their live records.
func (d *Idle) rewrite(disk walfs.FS, shard uint32, victims []*idleFile, live Refs) (worked bool, wrote int64, err error) {
	w := &IdleWriter{d: d, disk: disk, shard: shard, counter: &d.compacted}
	defer w.Abort()
	if wrote, err = d.copyLive(w, d.list(shard), victims, live); err == nil {
		err = w.Commit()
	}
	if err != nil {
		return false, wrote, err
	}
	d.swap(shard, victims, nil)
	for _, f := range victims {
		// What a failure or a crash leaves here, Erase or the next start finds.
		if failed := d.store.opt.FS.Remove(f.path); !errors.Is(failed, fs.ErrNotExist) {
			err = errors.Join(err, failed)
		}
	}
	return true, wrote, err
}

// copyLive writes the live records of victims, except those with an intact copy in a file that
// stays. That copy is read: its index alone does not show corruption or an earlier erasure.
func (d *Idle) copyLive(w *IdleWriter, files, victims []*idleFile, live Refs) (wrote int64, err error) {
	var refs []Ref
	for _, f := range victims {
		for i := range f.records {
			if ref := f.records[i].ref(); live.Has(ref) {
				refs = append(refs, ref)
			}
		}
	}
	staying := slices.DeleteFunc(slices.Clone(files), func(f *idleFile) bool { return slices.Contains(victims, f) })
	room := rooms{steps: pace.StepperOf(w.disk)}
	for _, ref := range SortRefs(refs) {
		intact := func(stored []byte) string { return checkBlocks(ref, stored) }
		if f, r := usableCopy(staying, ref); r != nil && d.useCopy(f, r, &room, intact) == nil {
			continue
		}
		stored, err := d.stored(w.shard, ref, &room)
		if err == nil {
			err = w.addStored(stored)
		}
		if err != nil {
			return wrote, err
		}
		wrote += int64(len(stored))
	}
	return wrote, nil
}
