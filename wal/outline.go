package wal

import "slices"

// Erasures are frequent where contexts expire, and most of the log concerns none of them. So a pass
// notes the tags of the entries that it reads, and later passes read only what is new or has a tag
// that they select. Bytes that a stretch covers are only ever replaced by zeros, by erased entries,
// or by the file's next incarnation, so its tags stay complete.

// stretchBytes is about how much of a file is read for one selected entry.
const stretchBytes = 256 << 10

// outline is what passes know of one incarnation of a file. It takes at most 4 bytes per entry.
type outline struct {
	stretches []stretch // by offset; they do not overlap
	pass      *Erasure  // the last one that used it
}

// stretch is a run of whole records and zeros.
type stretch struct {
	from, to int64
	tags     []uint32
}

// visitor hears of a record, or with a nil record of a run of bytes that are none.
type visitor func(off, size int64, r *record, raw []byte) error

// walkSelected is region.walk without the stretches that have no entry for e. In a region that need
// not be dense, visit must replace the bytes that are no record with zeros.
func (w *WAL) walkSelected(e *Erasure, g region, visit visitor, dense bool) (skipped bool, err error) {
	// Through the page cache, the kernel would read megabytes ahead, which no pacer slows down.
	if once, err := openOnce(w.o.FS, g.path); err == nil {
		defer once.Close()
		g.file = once
	}
	var stretches []stretch
	unread := g
	for _, s := range w.erasures.outlines[g.life].stretches {
		if s.from < unread.from || s.to > g.to || slices.ContainsFunc(s.tags, e.selects) {
			continue
		}
		unread.to = s.from
		if stretches, err = w.appendStretches(stretches, unread, visit, dense); err != nil {
			return skipped, err
		}
		stretches = append(stretches, s)
		unread.from, skipped = s.to, true
	}
	unread.to = g.to
	stretches, err = w.appendStretches(stretches, unread, visit, dense)
	// Several files can have the zero life, which stands for an unknown one.
	if err == nil && g.life != (life{}) {
		w.erasures.outlines[g.life] = outline{stretches, e}
	}
	return skipped, err
}

// appendStretches walks g, and appends stretches that cover it.
func (w *WAL) appendStretches(stretches []stretch, g region, visit visitor, dense bool) ([]stretch, error) {
	from := g.from
	var tags []uint32
	endAt := func(to int64) {
		slices.Sort(tags)
		stretches = append(stretches, stretch{from, to, slices.Clone(slices.Compact(tags))})
		from, tags = to, tags[:0]
	}
	err := g.walk(func(off, size int64, r *record, raw []byte) error {
		if off-from >= stretchBytes {
			endAt(off)
		}
		if r != nil && r.hasData() {
			r.tag = w.o.Tag(r.group, r.data)
			tags = append(tags, r.tag)
		}
		return visit(off, size, r, raw)
	}, dense)
	if from < g.to {
		endAt(g.to)
	}
	return stretches, err
}
