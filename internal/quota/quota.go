// Package quota divides a node's memory (Plan), and bounds the bytes of large things that are in flight.
package quota

import "sync/atomic"

// Bytes counts bytes up to Max, which is set before the first use. Add takes bytes that are there
// already, whatever Max says, and gives bytes back.
type Bytes struct {
	Max int64
	atomic.Int64
}

// Take takes n bytes. It returns false, and has taken nothing, if that would be more than Max. One
// large thing at a time is always let in, however large it is: otherwise it never could be.
func (b *Bytes) Take(n int) bool {
	if taken := b.Add(int64(n)); taken > b.Max && taken > int64(n) {
		b.Add(int64(-n))
		return false
	}
	return true
}
