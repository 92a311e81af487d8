//go:build !linux || race

package sock

import "syscall"

// WriteBoth writes a and then b, as far as the socket takes them. The race detector needs the calls
// of package syscall: they tell it that bytes are written before they are read.
func WriteBoth(fd uintptr, a, b []byte) (int, syscall.Errno) {
	n, e := Write(fd, a)
	if n < len(a) {
		return n, e
	}
	more, _ := Write(fd, b) // the next write meets the error
	return n + more, 0
}
