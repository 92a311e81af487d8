// Package buffers is the pool for windows and the requests of turns. Each is as large as a
// conversation, and writing it to fresh memory would take longer than selecting the window.
package buffers

import "sync"

const (
	// maxPooled is the largest buffer that returns to the pool.
	maxPooled = 8 << 20
	// minSized is the size from which Sized uses the pool.
	minSized = 64 << 10
	// maxExcess bounds a buffer of Sized as a multiple of the size that is asked for.
	maxExcess = 4
)

var pool = sync.Pool{New: func() any { return new([]byte) }}

// Get returns an empty buffer of any capacity.
func Get() *[]byte {
	buf := pool.Get().(*[]byte)
	*buf = (*buf)[:0]
	return buf
}

// Put takes a buffer of Get that nothing refers to any more.
func Put(buf *[]byte) {
	if cap(*buf) <= maxPooled {
		pool.Put(buf)
	}
}

// Sized returns an empty buffer for about so many bytes, for a caller that holds it for long.
func Sized(size int) []byte {
	if size < minSized {
		return make([]byte, 0, size)
	}
	if size > maxPooled { // with room for a low estimate, since growing would copy all of it
		return make([]byte, 0, size+minSized)
	}
	if buf := *Get(); size <= cap(buf) && cap(buf) <= maxExcess*size {
		return buf
	}
	return make([]byte, 0, size+size/4) // a conversation grows
}

// Recycle is Put for a buffer of Sized.
func Recycle(buf []byte) {
	if cap(buf) >= minSized {
		Put(&buf)
	}
}
