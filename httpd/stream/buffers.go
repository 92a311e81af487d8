package stream

import "sync"

const (
	// batchBytes is how many bytes of events are gathered for one write while a stream catches up.
	batchBytes = 32 << 10
	// bufferRetain is the largest buffer that goes back to the pool.
	bufferRetain = 256 << 10
)

// buffers is the pool from which streams take memory while they send.
type buffers struct{ pool sync.Pool } // of *[]byte

// get returns an empty buffer.
func (p *buffers) get() *[]byte {
	if b, _ := p.pool.Get().(*[]byte); b != nil {
		return b
	}
	b := make([]byte, 0, batchBytes+4096)
	return &b
}

// put takes b back. One that has grown beyond bufferRetain is left to the garbage collector.
func (p *buffers) put(b *[]byte) {
	if cap(*b) > 0 && cap(*b) <= bufferRetain {
		*b = (*b)[:0]
		p.pool.Put(b)
	}
}
