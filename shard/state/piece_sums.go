package state

import (
	"hash/maphash"
	"unsafe"
)

// pieceSums remembers the sums of a context's pieces from its last load or snapshot. Most of them are
// unchanged at the next snapshot, and a quick hash tells so for a fraction of the cost of recordSum.
// That hash covers all bytes, so no command has to invalidate anything. It is as wide as a sum, and
// has a secret seed. A value is immutable once its context is shared.
type pieceSums struct{ byHash map[uint64]uint64 }

var pieceSeed = maphash.MakeSeed()

// quickHash hashes an encoded piece. Comparable does that in one call, and Bytes in many.
func quickHash(raw []byte) uint64 {
	return maphash.Comparable(pieceSeed, unsafe.String(unsafe.SliceData(raw), len(raw)))
}

// find returns the sum of the piece with this quickHash, or 0. s may be nil.
func (s *pieceSums) find(hash uint64) uint64 {
	if s == nil {
		return 0
	}
	return s.byHash[hash]
}

// add adds a piece and returns s, or a new value if s is nil.
func (s *pieceSums) add(hash, sum uint64) *pieceSums {
	if s == nil {
		s = &pieceSums{byHash: map[uint64]uint64{}}
	}
	s.byHash[hash] = sum
	return s
}
