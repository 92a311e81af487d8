package turn

import (
	"iter"
	"runtime"
	"strconv"

	"github.com/fastpaca/context-store/store"
)

// maxBatchBytes bounds the messages of a request that are parsed together, since that copies them twice.
const maxBatchBytes = 4 << 20

// CheckSize returns an error if the request exceeds MaxNewBytes without the messages before first.
func (r *Request) CheckSize(first int) error {
	if r.MaxNewBytes == 0 || r.sizeFrom(first) <= r.MaxNewBytes {
		return nil
	}
	return store.ErrTooLarge.New("this node has too little memory for more than " + strconv.Itoa(r.MaxNewBytes) +
		" bytes of new messages in a turn; send less in one request or give the node 1 GiB")
}

// FreeCopies collects the garbage before a request that exceeds MaxNewBytes is copied again. Such copies
// come faster than the collector reacts, and a few dead ones fill a small node. Other requests pay nothing.
func (r *Request) FreeCopies() {
	if r.MaxNewBytes > 0 {
		runtime.GC()
	}
}

// sizeFrom returns the bytes of all that the model reads, except the messages before first.
func (r *Request) sizeFrom(first int) int {
	return len(r.Overhead) + sizeOf(r.Instructions) + sizeOf(r.Input[first:])
}

func sizeOf(messages [][]byte) (size int) {
	for _, m := range messages {
		size += len(m)
	}
	return size
}

// batchesOf divides messages into lists of at most count messages and maxBatchBytes. A larger
// message is a list of its own.
func batchesOf(messages [][]byte, count int) iter.Seq[[][]byte] {
	return func(yield func([][]byte) bool) {
		for rest := messages; len(rest) > 0; {
			n, size := 1, len(rest[0])
			for n < min(count, len(rest)) && size+len(rest[n]) <= maxBatchBytes {
				size += len(rest[n])
				n++
			}
			if !yield(rest[:n:n]) {
				return
			}
			rest = rest[n:]
		}
	}
}
