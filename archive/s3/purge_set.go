package s3

import (
	"slices"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/ring"
)

// purgeSet says what a batch of purges does to the lines of data objects and to the index.
type purgeSet struct {
	before map[string]uint64       // by id: the contexts that were born earlier go
	seqs   map[string][]ring.Range // by the name of a context: its messages to erase
	quoted map[string]string       // all ids, by their form in a line
	hashes map[uint64]bool         // hashContext of all ids
	ids    [partitions][]string    // all ids, sorted
}

func newPurgeSet(purges ...archive.Purge) *purgeSet {
	x := &purgeSet{
		before: map[string]uint64{}, seqs: map[string][]ring.Range{}, quoted: map[string]string{}, hashes: map[uint64]bool{},
	}
	for _, purge := range purges {
		if purge.Whole() {
			x.before[purge.ID] = max(x.before[purge.ID], purge.Before)
		} else {
			name := archive.Named(purge.ID, purge.Born)
			x.seqs[name] = append(x.seqs[name], purge.Seqs...)
		}
		quoted := appendContext(nil, purge.ID)
		x.quoted[string(quoted)] = purge.ID
		x.hashes[hashContext(quoted)] = true
		part := partitionOf(purge.ID)
		x.ids[part] = append(x.ids[part], purge.ID)
	}
	for name, seqs := range x.seqs {
		x.seqs[name] = ring.Union(seqs, nil)
	}
	for _, ids := range x.ids {
		slices.Sort(ids)
	}
	return x
}

// edit appends what remains of a line of a data object.
func (x *purgeSet) edit(dst, line []byte) []byte {
	quoted, born, err := lineContext(line)
	id, isPurged := x.quoted[string(quoted)]
	if err != nil || !isPurged {
		return append(dst, line...)
	}
	if born < x.before[id] {
		return dst
	}
	name := archive.Named(id, born)
	var r archive.Row
	_, mine, err := parseLine(line, name, &r)
	if err != nil || !mine || !ring.Overlap(x.seqs[name], r.Seq, r.Seq) {
		return append(dst, line...)
	}
	r = archive.Erased(r)
	return appendLine(dst, &r)
}

// deletes reports whether all rows of an extent go.
func (x *purgeSet) deletes(e extent) bool {
	id, born := archive.Birth(e.context)
	return born < x.before[id]
}

// touches reports whether any row of an extent goes or is erased.
func (x *purgeSet) touches(e extent) bool {
	return x.deletes(e) || ring.Overlap(x.seqs[e.context], e.from, e.to)
}

// mayTouch reports whether one of the ids is in the range of a segment.
func (x *purgeSet) mayTouch(segment ref) bool {
	ids := x.ids[partitionOf(segment.first)]
	i, _ := slices.BinarySearch(ids, archive.ContextID(segment.first))
	return i < len(ids) && ids[i] <= segment.last
}

// without returns the extents of t that stay in the index.
func (x *purgeSet) without(t table) table {
	return slices.DeleteFunc(slices.Clone(t), x.deletes)
}
