package wal

import "slices"

// Erasures are frequent where contexts expire, and most of the log concerns none of them. So a pass
// notes the tags of the entries that it reads, and later passes read only what is new or has a tag
// that they select. Bytes that a stretch covers are only ever replaced by zeros, by erased entries,
// or by the file's next incarnation, so its tags stay complete.

// stretchBytes is about how much of a file is read for one selected entry.
const stretchBytes = 256 << 10

// minEmptyBytes is the shortest run of zeros that gets a stretch of its own.
const minEmptyBytes = 4 * blockBytes

// outlineKey names an incarnation of a file. Several files can have the zero life, which stands for
// an unknown one, so those go by their path. An open log uses no path twice.
type outlineKey struct {
	life life
	path string
}

func (g region) outlineKey() outlineKey {
	if g.life == (life{}) {
		return outlineKey{path: g.path}
	}
	return outlineKey{life: g.life}
}

// outline is what passes know of one incarnation of a file. It takes at most 4 bytes per entry.
type outline struct {
	stretches []stretch // by offset; they do not overlap
	pass      *Erasure  // the last one that used it
}

// stretch is a run of whole records and zeros.
type stretch struct {
	from, to int64
	tags     []uint32
	empty    bool // only zeros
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
	for _, s := range w.erasures.outlines[g.outlineKey()].stretches {
		// The writer has advanced into the tail. That can leave half a record, but zeros stay zeros.
		if s.empty && unread.from < s.to {
			s.from = max(s.from, unread.from)
		}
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
	if err == nil {
		w.erasures.outlines[g.outlineKey()] = outline{stretches, e}
	}
	return skipped, err
}

// appendStretches walks g, and appends stretches that cover it.
func (w *WAL) appendStretches(stretches []stretch, g region, visit visitor, dense bool) ([]stretch, error) {
	from := g.from
	var tags []uint32
	endAt := func(to int64) {
		if from >= to {
			return
		}
		slices.Sort(tags)
		stretches = append(stretches, stretch{from: from, to: to, tags: slices.Clone(slices.Compact(tags))})
		from, tags = to, tags[:0]
	}
	recordsEnd := g.from
	endZerosAt := func(to int64) {
		if to-recordsEnd < minEmptyBytes {
			return
		}
		endAt(recordsEnd)
		stretches = append(stretches, stretch{from: recordsEnd, to: to, empty: true})
		from = to
	}
	err := g.walk(func(off, size int64, r *record, raw []byte) error {
		if r == nil {
			return visit(off, size, nil, nil) // it fails, or leaves zeros
		}
		endZerosAt(off)
		recordsEnd = off + size
		if off-from >= stretchBytes {
			endAt(off)
		}
		if r.hasData() {
			r.tag = w.o.Tag(r.group, r.data)
			tags = append(tags, r.tag)
		}
		return visit(off, size, r, raw)
	}, dense)
	endZerosAt(g.to)
	endAt(g.to)
	return stretches, err
}
