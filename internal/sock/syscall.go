//go:build !linux || race

package sock

import (
	"runtime"
	"syscall"
)

// Quiet is as on Linux without the race detector. The detector needs the calls of package syscall:
// they tell it that bytes are written before they are read, and without that a test and the server
// in it seem to share memory without any order.
const Quiet = runtime.GOOS == "linux"

// Read is read(2). A signal does not interrupt it.
func Read(fd uintptr, b []byte) (int, syscall.Errno) { return retried(syscall.Read, fd, b) }

// Write is write(2). A signal does not interrupt it.
func Write(fd uintptr, b []byte) (int, syscall.Errno) { return retried(syscall.Write, fd, b) }

// WriteBoth writes a and then b, as far as the socket takes them.
func WriteBoth(fd uintptr, a, b []byte) (int, syscall.Errno) {
	n, e := Write(fd, a)
	if n < len(a) {
		return n, e
	}
	more, _ := Write(fd, b) // the next write meets the error
	return n + more, 0
}

func retried(call func(int, []byte) (int, error), fd uintptr, b []byte) (int, syscall.Errno) {
	for {
		n, err := call(int(fd), b)
		if err == nil {
			return n, 0
		}
		if e, _ := err.(syscall.Errno); e != syscall.EINTR {
			return 0, e
		}
	}
}
