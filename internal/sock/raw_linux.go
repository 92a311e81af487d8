//go:build !race

package sock

import (
	"syscall"
	"unsafe"
)

// Quiet says that the scheduler does not hear of the calls.
const Quiet = true

// Read is read(2). A signal does not interrupt it.
func Read(fd uintptr, b []byte) (int, syscall.Errno) { return call(syscall.SYS_READ, fd, b) }

// Write is write(2). A signal does not interrupt it.
func Write(fd uintptr, b []byte) (int, syscall.Errno) { return call(syscall.SYS_WRITE, fd, b) }

// WriteBoth is writev(2) for two slices that are not empty. A signal does not interrupt it.
func WriteBoth(fd uintptr, a, b []byte) (int, syscall.Errno) {
	both := [2]syscall.Iovec{{Base: &a[0]}, {Base: &b[0]}}
	both[0].SetLen(len(a))
	both[1].SetLen(len(b))
	return call(syscall.SYS_WRITEV, fd, both[:])
}

func call[T any](number, fd uintptr, b []T) (int, syscall.Errno) {
	for {
		n, _, e := syscall.RawSyscall(number, fd, uintptr(unsafe.Pointer(unsafe.SliceData(b))), uintptr(len(b)))
		switch e {
		case 0:
			return int(n), 0
		case syscall.EINTR:
		default:
			return 0, e
		}
	}
}
