package state

import "github.com/fastpaca/context-store/shard/history"

// changeMarks are the places whose entries may differ from those in the machine's snapshot. They belong
// to the loop.
type changeMarks struct{ chunks []chunkMarks }

// chunkMarks have one bit for each place of a chunk.
type chunkMarks struct {
	recent   uint64 // since the newest capture began
	captured uint64 // before that; they count until a capture has become the machine's snapshot
}

func (s *changeMarks) mark(ordinal uint32) {
	for len(s.chunks) <= int(ordinal/chunkContexts) {
		s.chunks = append(s.chunks, chunkMarks{})
	}
	s.chunks[ordinal/chunkContexts].recent |= 1 << (ordinal % chunkContexts)
}

// anyIn reports whether a place of a run is marked. A run is whole chunks, or lies within one.
func (s *changeMarks) anyIn(run history.Span) bool {
	width := min(run.To-run.From, chunkContexts)
	mask := (uint64(1)<<width - 1) << (run.From % chunkContexts)
	for from := run.From; from < run.To && int(from/chunkContexts) < len(s.chunks); from += width {
		if c := s.chunks[from/chunkContexts]; (c.recent|c.captured)&mask != 0 {
			return true
		}
	}
	return false
}

func (s *changeMarks) beginCapture() {
	for i, c := range s.chunks {
		s.chunks[i] = chunkMarks{captured: c.captured | c.recent}
	}
}

// endCapture is called when the newest capture has become the machine's snapshot.
func (s *changeMarks) endCapture() {
	for i := range s.chunks {
		s.chunks[i].captured = 0
	}
}
