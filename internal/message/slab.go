package message

// slabMax bounds the values that a slab keeps: those of a window of about 100,000 tokens.
const slabMax = 1024

// slab holds the values of one rendering, and keeps their memory for the next. What it has no room
// for is allocated, so the zero value costs a single use nothing.
type slab[T any] struct {
	values []T
	asked  int // since the last reset
}

// take returns n zero values.
func (s *slab[T]) take(n int) []T {
	from := s.asked
	s.asked += n
	if s.asked > len(s.values) {
		return make([]T, n)
	}
	return s.values[from:s.asked:s.asked]
}

// reset takes all values back, and makes room for as many as were asked for.
func (s *slab[T]) reset() {
	clear(s.values[:min(s.asked, len(s.values))])
	if s.asked > len(s.values) && len(s.values) < slabMax {
		s.values = make([]T, min(2*s.asked, slabMax))
	}
	s.asked = 0
}

// slabs are those of a Renderer.
type slabs struct {
	stored slab[stored]
	pieces slab[Piece]
}
