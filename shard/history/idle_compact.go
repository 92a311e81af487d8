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
	fileVerdict
	live, garbage int64
	erased        int64 // a part of garbage
}

func (u fileUse) wasteful() bool { return u.garbage >= u.live || 2*u.erased >= u.live }

// uses returns the files that can be compacted: not those with the only copy of a corrupt record,
// which a rescue may still want.
func (v *Verdict) uses() (list []fileUse) {
	files := v.d.list(v.shard)
	for _, f := range v.files {
		u, keep := fileUse{fileVerdict: f, live: f.file.recordBytes}, false
		for r := range f.records(f.dead) {
			u.addGarbage(r)
		}
		for r := range f.records(f.surplus) {
			u.addGarbage(r)
			_, usable := usableCopy(files, r.ref())
			keep = keep || usable == nil
		}
		if !keep {
			list = append(list, u)
		}
	}
	return list
}

func (u *fileUse) addGarbage(r *idleRecord) {
	u.live -= int64(r.length)
	u.garbage += int64(r.length)
	if r.state.Load() == recordErased {
		u.erased += int64(r.length)
	}
}

// pickVictims chooses the files to compact next, with about idleFileBytes of live records at most.
func pickVictims(list []fileUse) (victims []fileVerdict) {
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
			victims, total = append(victims, u.fileVerdict), total+u.live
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

// CompactionDue reports whether Compact may have work. It reads no file.
func (v *Verdict) CompactionDue() bool {
	return v.d.unreadable(v.shard) != nil || len(pickVictims(v.uses())) > 0
}

// Compact does one compaction, if one is due, and returns the bytes that it wrote. disk paces it. The next
// one needs a new Verdict.
func (v *Verdict) Compact(disk walfs.FS, confirm Confirm) (worked bool, wrote int64, err error) {
	if v.d.unreadable(v.shard) != nil && v.complete {
		return true, 0, v.d.removeUnlisted(v.shard)
	}
	victims := pickVictims(v.uses())
	if len(victims) == 0 {
		return false, 0, nil
	}
	return v.d.rewrite(disk, v.shard, victims, confirm)
}

// Reclaim is Compact for a full disk. It rewrites the wasteful files one at a
// time, those with the fewest live bytes first, so that each makes room for the next. A file
// without live records needs no room. It stops after about idleFileBytes.
func (v *Verdict) Reclaim(confirm Confirm) (worked bool, wrote int64, err error) {
	list := v.uses()
	slices.SortStableFunc(list, func(a, b fileUse) int { return cmp.Compare(a.live, b.live) })
	for _, u := range list {
		listed := slices.Contains(v.d.list(v.shard), u.file) // a Compact may have failed at its very end
		if listed && u.wasteful() && err == nil && wrote < idleFileBytes {
			done, n, failed := v.d.rewrite(v.d.store.opt.FS, v.shard, []fileVerdict{u.fileVerdict}, confirm)
			worked, wrote, err = worked || done, wrote+n, failed
		}
	}
	return worked, wrote, err
}

// rewrite replaces some files by new ones with their live records.
func (d *Idle) rewrite(disk walfs.FS, shard uint32, files []fileVerdict, confirm Confirm) (worked bool, wrote int64, err error) {
	if err := confirmDead(files, confirm); err != nil {
		return false, 0, err
	}
	var victims []*idleFile
	var live []Ref
	for _, f := range files {
		victims = append(victims, f.file)
		for i := range f.file.records {
			if !f.dead.has(i) {
				live = append(live, f.file.records[i].ref())
			}
		}
	}
	w := &IdleWriter{d: d, disk: disk, shard: shard, counter: &d.compacted}
	defer w.Abort()
	if wrote, err = d.copyLive(w, d.list(shard), victims, SortRefs(live)); err == nil {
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
	staying := slices.DeleteFunc(slices.Clone(files), func(f *idleFile) bool { return slices.Contains(victims, f) })
	room := rooms{steps: pace.StepperOf(w.disk)}
	for _, ref := range live {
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
