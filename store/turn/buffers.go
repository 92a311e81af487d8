package turn

import "sync"

// The POST of a turn and its response are each as large as the conversation. Writing them to fresh
// memory would take longer than comparing the request and selecting the window.

// The sizes of the buffers that are used again.
const (
	minRecycled = 64 << 10
	maxRecycled = 8 << 20
)

// maxExcess bounds a buffer as a multiple of the size that is asked for.
const maxExcess = 4

var buffers sync.Pool

// Buffer returns an empty slice for about so many bytes.
func Buffer(size int) []byte {
	size = min(size, maxRecycled)
	if size < minRecycled {
		return make([]byte, 0, size)
	}
	// A turn holds its window until the model replies, so a much larger buffer is of no use.
	buffer, ok := buffers.Get().(*[]byte)
	if ok && size <= cap(*buffer) && cap(*buffer) <= maxExcess*size {
		return (*buffer)[:0]
	}
	return make([]byte, 0, size+size/4) // a conversation grows
}

// Recycle takes a buffer that nothing refers to any more.
func Recycle(buffer []byte) {
	if minRecycled <= cap(buffer) && cap(buffer) <= maxRecycled {
		buffers.Put(&buffer)
	}
}
