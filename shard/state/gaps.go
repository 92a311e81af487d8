package state

import (
	"slices"
	"sort"
)

// gap is a run of places whose contexts were purged: from, and those behind it up to to, which is
// not one of them.
type gap struct{ from, to uint32 }

// remove empties the place of a purged context. Places are not used again, so that a walk over the
// contexts of a shard (List) misses nothing and shows nothing twice. It says whether that was the
// last context of its chunk. Writer only, under parking.mu.
func (l *contextList) remove(ordinal uint32) (lastOfChunk bool) {
	l.live(ordinal).Store(nil)
	l.seat(ordinal).place = place{}
	i := sort.Search(len(l.gaps), func(i int) bool { return l.gaps[i].from > ordinal })
	before := i > 0 && l.gaps[i-1].to == ordinal
	behind := i < len(l.gaps) && l.gaps[i].from == ordinal+1
	switch {
	case before && behind:
		l.gaps[i-1].to = l.gaps[i].to
		l.gaps = slices.Delete(l.gaps, i, i+1)
		i--
	case before:
		i--
		l.gaps[i].to++
	case behind:
		l.gaps[i].from--
	default:
		l.gaps = slices.Insert(l.gaps, i, gap{ordinal, ordinal + 1})
	}
	l.gone.Add(1)
	return l.freeChunk(ordinal/chunkContexts, l.gaps[i])
}

// freeChunk gives back the memory of a chunk whose contexts are all in g.
func (l *contextList) freeChunk(k uint32, g gap) (freed bool) {
	from := k * chunkContexts
	if g.from > from || from+chunkContexts > g.to {
		return false
	}
	chunks := slices.Clone(*l.dir.Load())
	chunks[k] = l.emptyChunk()
	l.chunks--
	l.dir.Store(&chunks)
	return true
}

// purged says whether all contexts of the chunk that begins at ordinal were purged. Writer only.
func (l *contextList) purged(ordinal uint32) bool {
	return l.empty != nil && ordinal%chunkContexts == 0 && l.chunk(ordinal) == l.empty
}

// emptyChunk stands for all chunks without a context. Nobody writes to it.
func (l *contextList) emptyChunk() *contextChunk {
	if l.empty == nil {
		l.empty = new(contextChunk)
	}
	return l.empty
}

// next returns the place behind ordinal whose context was not purged. Writer only.
func (l *contextList) next(ordinal uint32) (_ uint32, is bool) {
	ordinal++
	if i := sort.Search(len(l.gaps), func(i int) bool { return l.gaps[i].to > ordinal }); i < len(l.gaps) && l.gaps[i].from <= ordinal {
		ordinal = l.gaps[i].to
	}
	return ordinal, ordinal < l.n.Load()
}

// previous is next in the other direction.
func (l *contextList) previous(ordinal uint32) (_ uint32, is bool) {
	if i := sort.Search(len(l.gaps), func(i int) bool { return l.gaps[i].to >= ordinal }); i < len(l.gaps) && l.gaps[i].to == ordinal {
		ordinal = l.gaps[i].from
	}
	return ordinal - 1, ordinal > 0
}

// skip adds n places whose contexts were purged. Nobody else may have the list yet.
func (l *contextList) skip(n uint32) {
	from := l.n.Load()
	if last := len(l.gaps) - 1; last >= 0 && l.gaps[last].to == from {
		l.gaps[last].to += n // a salvage has lost the context beside a gap
	} else {
		l.gaps = append(l.gaps, gap{from, from + n})
	}
	for i := from; i < from+n; {
		if i%chunkContexts == 0 && from+n-i >= chunkContexts {
			var chunks []*contextChunk
			if d := l.dir.Load(); d != nil {
				chunks = *d
			}
			chunks = append(chunks, l.emptyChunk())
			l.dir.Store(&chunks)
			i += chunkContexts
			l.n.Store(i)
			continue
		}
		l.add(nil, 0, place{})
		i++
	}
	l.gone.Add(n)
}
