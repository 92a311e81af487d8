// Package ids finds the messages of a context by the ids that clients gave them.
//
// The log knows messages by seq alone. An index is made of a context when a request first asks for
// an id, and follows the log from then on, so contexts without such requests cost nothing. It is
// derived and local: it may be dropped at any time, and says where a message may be, not that it is
// there.
package ids

import (
	"container/list"
	"slices"
	"sync"
	"time"

	"github.com/fastpaca/context-store/internal/quota"
)

const (
	// memoryMax bounds all indexes of a node, in bytes: eight for each message with an id, so that
	// it holds those of four million messages. The index in use stays, whatever its size.
	memoryMax = 32 << 20
	// overhead is about what an index costs beside its entries.
	overhead = 512
	// recentMax is the number of entries that stay apart, so that one more does not move all.
	recentMax = 4096
)

// Set has the indexes of a node. The zero value is ready to use.
type Set struct {
	Memory quota.Plan // scales memoryMax

	mu     sync.Mutex
	byName map[string]*list.Element // of *Index
	used   list.List                // the one that was used last in front
	bytes  int
}

// Index knows which messages of a context may have an id. Between Acquire and Release it belongs to
// the caller.
type Index struct {
	name  string
	owner chan struct{} // has a value while the index is somebody's
	life  Life
	size  int // as Set.bytes counts it; under Set.mu
	users int // that have it or wait for it; under Set.mu

	through uint64   // seqs up to here were added or have no id
	old     []uint64 // entries in order
	recent  []uint64 // newer ones, in order up to sorted
	sorted  int
}

// Life tells a context from earlier ones of the same name.
type Life struct {
	CreatedMs int64
	Born      uint64
}

// Acquire returns the index of a context, or false if somebody else has had it for all of wait.
// Whoever edits a context holds its index meanwhile, so that two requests do not create the same
// id.
func (s *Set) Acquire(name []byte, wait time.Duration) (x *Index, ok bool) {
	s.mu.Lock()
	if e := s.byName[string(name)]; e != nil {
		s.used.MoveToFront(e)
		x = e.Value.(*Index)
	} else {
		x = &Index{name: string(name), owner: make(chan struct{}, 1)}
		if s.byName == nil {
			s.byName = map[string]*list.Element{}
		}
		s.byName[x.name] = s.used.PushFront(x)
	}
	x.users++
	s.mu.Unlock()
	select {
	case x.owner <- struct{}{}:
	default:
		late := time.NewTimer(wait)
		defer late.Stop()
		select {
		case x.owner <- struct{}{}:
		case <-late.C:
			s.mu.Lock()
			x.users--
			s.mu.Unlock()
			return nil, false
		}
	}
	return x, true
}

// Of empties the index if it is that of an earlier context. The caller asks whenever it has looked
// at the context anew: that may have been purged, and made again, at any time.
func (x *Index) Of(life Life) {
	if x.life != life {
		x.life, x.through, x.old, x.recent, x.sorted = life, 0, nil, nil, 0
	}
}

// Release gives x back, and drops the indexes that were not used for longest where there are too
// many.
func (s *Set) Release(x *Index) {
	s.mu.Lock()
	defer s.mu.Unlock()
	limit := int(s.Memory.Scale(memoryMax))
	size := overhead + len(x.name) + 8*(cap(x.old)+cap(x.recent))
	s.bytes += size - x.size
	x.size = size
	x.users--
	<-x.owner
	for e := s.used.Back(); e != nil && s.bytes > limit; {
		last := e.Value.(*Index)
		next := e.Prev()
		if last.users == 0 && last != x {
			s.bytes -= last.size
			delete(s.byName, last.name)
			s.used.Remove(e)
		}
		e = next
	}
}

// Through returns the newest seq that the index knows of.
func (x *Index) Through() uint64 { return x.through }

// An entry is a part of the id's hash and a seq. Equal hashes stand side by side, in the order of
// seqs.
const seqBits = 40

func entry(hash, seq uint64) uint64 { return hash>>seqBits<<seqBits | seq&(1<<seqBits-1) }

// Add says that the next message, seq, has an id with this hash, 0 for none.
func (x *Index) Add(seq, hash uint64) {
	x.through = seq
	if hash == 0 {
		return
	}
	x.recent = append(x.recent, entry(hash, seq))
}

// settle puts all entries in order. Those of a long history are sorted once, not one by one.
func (x *Index) settle() {
	switch fresh := x.recent[x.sorted:]; {
	case len(fresh) == 0:
		return
	case len(fresh) == 1:
		e := fresh[0]
		at, _ := slices.BinarySearch(x.recent[:x.sorted], e)
		copy(x.recent[at+1:], x.recent[at:x.sorted])
		x.recent[at] = e
	default:
		slices.Sort(x.recent)
	}
	if len(x.recent) > recentMax {
		x.merge()
	}
	x.sorted = len(x.recent)
}

// merge moves the recent entries to the others.
func (x *Index) merge() {
	if len(x.old) == 0 {
		x.old, x.recent = x.recent, nil
		return
	}
	n, m := len(x.old), len(x.recent)
	x.old = slices.Grow(x.old, m)[:n+m]
	for to := n + m - 1; m > 0; to-- { // from behind, in place
		if n > 0 && x.old[n-1] > x.recent[m-1] {
			n--
			x.old[to] = x.old[n]
		} else {
			m--
			x.old[to] = x.recent[m]
		}
	}
	x.recent = x.recent[:0]
	if cap(x.recent) > 2*recentMax {
		x.recent = nil // of a long history that was read in parts
	}
}

// Find calls f for the messages that may have an id with this hash, the newest first, until it
// returns false.
func (x *Index) Find(hash uint64, f func(seq uint64) bool) {
	x.settle()
	lists := [2][]uint64{x.old, x.recent}
	for i, l := range lists {
		from, _ := slices.BinarySearch(l, entry(hash, 0))
		to, _ := slices.BinarySearch(l, entry(hash, 1<<seqBits-1))
		lists[i] = l[from:to]
	}
	// What is recent is newer than all others.
	for i := len(lists) - 1; i >= 0; i-- {
		for k := len(lists[i]) - 1; k >= 0; k-- {
			if !f(lists[i][k] & (1<<seqBits - 1)) {
				return
			}
		}
	}
}
