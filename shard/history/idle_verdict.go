package history

import (
	"iter"
	"math/bits"
	"slices"
	"sort"

	"github.com/fastpaca/context-store/internal/planted"
)

// Verdict says which records of a shard are garbage. Erasure and compaction act on nothing else, so a
// record that was not judged is live. A Verdict is immutable, and holds until the shard's next snapshot,
// transfer or repair.
type Verdict struct {
	d     *Idle
	shard uint32
	files []fileVerdict // by generation
	// complete says that every live record has a usable copy, so a file with a corrupt index can go.
	complete bool
}

type fileVerdict struct {
	file    *idleFile
	dead    bitset // nothing refers to them
	surplus bitset // copies of live records that are corrupt, or older than another one
}

// bitset has one bit for each record of a file.
type bitset []uint64

func (s bitset) has(i int) bool { return s[i/64]&(1<<(i%64)) != 0 }

func (s bitset) set(i int, on bool) {
	s[i/64] &^= 1 << (i % 64)
	if on {
		s[i/64] |= 1 << (i % 64)
	}
}

// records yields the records whose bits are set.
func (v fileVerdict) records(s bitset) iter.Seq[*idleRecord] {
	return func(yield func(*idleRecord) bool) {
		for k, word := range s {
			for ; word != 0; word &= word - 1 {
				if !yield(&v.file.records[k*64+bits.TrailingZeros64(word)]) {
					return
				}
			}
		}
	}
}

// Span is the ordinals from From up to To, which is not one of them.
type Span struct{ From, To uint32 }

// search returns the index of the first record with this ordinal or a higher one.
func (f *idleFile) search(ordinal uint32) int {
	return sort.Search(len(f.records), func(i int) bool { return f.records[i].ordinal >= ordinal })
}

// Judge judges all records of a shard. live must hold every record that a snapshot of the shard refers
// to, on disk or in use. It reads no file.
func (d *Idle) Judge(shard uint32, live Refs) *Verdict {
	return (&Verdict{d: d, shard: shard}).Revise(nil, live)
}

// Revise is Judge for the records outside of some ascending spans. Within them v still holds, and live
// need not list anything.
func (v *Verdict) Revise(unchanged []Span, live Refs) *Verdict {
	files := v.d.list(v.shard)
	next := &Verdict{d: v.d, shard: v.shard, files: make([]fileVerdict, len(files))}
	found := make([]bool, len(live))
	for k, f := range slices.Backward(files) {
		words := (len(f.records) + 63) / 64
		revised := fileVerdict{f, make(bitset, words), make(bitset, words)}
		before, _ := v.of(f)
		copy(revised.dead, before.dead)
		copy(revised.surplus, before.surplus)
		from := 0
		for _, span := range unchanged {
			revised.judge(from, f.search(span.From), live, found)
			from = f.search(span.To)
		}
		revised.judge(from, len(f.records), live, found)
		next.files[k] = revised
	}
	next.complete = len(unchanged) == 0 && !slices.Contains(found, false)
	return next
}

// judge sets the bits of some records. found marks the live records that have a usable copy so far.
func (v fileVerdict) judge(from, to int, live Refs, found []bool) {
	for i := from; i < to; i++ {
		r := &v.file.records[i]
		at, isLive := slices.BinarySearchFunc(live, r.ref(), Ref.Compare)
		needed := isLive && r.usable() && !found[at]
		if needed {
			found[at] = true
		}
		v.dead.set(i, !isLive)
		v.surplus.set(i, isLive && !needed)
	}
}

// of returns the verdict on a file, unless that is newer than v.
func (v *Verdict) of(f *idleFile) (_ fileVerdict, judged bool) {
	i := sort.Search(len(v.files), func(i int) bool { return v.files[i].file.generation >= f.generation })
	if i == len(v.files) || v.files[i].file != f {
		return fileVerdict{}, false
	}
	return v.files[i], true
}

// Outdated returns a function that reports whether a span has to be judged again although the same records
// are live in it: a failed snapshot, a transfer, a repair or a compaction has added some since v.
func (v *Verdict) Outdated() func(Span) bool {
	if v.d.unreadable(v.shard) != nil {
		return func(Span) bool { return true } // only a verdict on all can show that the file is not needed
	}
	var added []*idleFile
	for _, f := range v.d.list(v.shard) {
		if _, judged := v.of(f); !judged {
			added = append(added, f)
		}
	}
	return func(s Span) bool {
		return slices.ContainsFunc(added, func(f *idleFile) bool { return f.search(s.From) < f.search(s.To) })
	}
}

// Agrees reports whether two verdicts find the same records dead.
func (v *Verdict) Agrees(other *Verdict) bool {
	return slices.EqualFunc(v.files, other.files, func(a, b fileVerdict) bool {
		return a.file == b.file && slices.Equal(a.dead, b.dead)
	})
}

// Confirm is shown the records that are about to be destroyed. An error keeps all of them.
type Confirm func(doomed []Ref) error

// confirmDead has the dead records of some files confirmed, unless they are erased already.
func confirmDead(files []fileVerdict, confirm Confirm) error {
	var doomed []Ref
	for _, f := range files {
		for _, r := range f.unerased() {
			doomed = append(doomed, r.ref())
		}
	}
	return confirm(doomed)
}

// unerased returns the dead records that may still have their content.
func (v fileVerdict) unerased() (list []*idleRecord) {
	for r := range v.records(v.dead) {
		if planted.On(planted.RunNotErased) {
			if r.ref().IsPart() {
				continue
			}
		}
		if r.state.Load() != recordErased {
			list = append(list, r)
		}
	}
	return list
}
