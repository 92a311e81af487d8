//go:build !race

package sock

import (
	"syscall"
	"unsafe"
)

func quietRead(fd int, b []byte) (int, error) { return quietCall(syscall.SYS_READ, fd, b) }

func quietWrite(fd int, b []byte) (int, error) { return quietCall(syscall.SYS_WRITE, fd, b) }

// quietMax bounds the bytes of a quiet call, since a garbage collection has to wait for its end.
const quietMax = 64 << 10

func quietCall(number uintptr, fd int, b []byte) (int, error) {
	var n uintptr
	var errno syscall.Errno
	data := unsafe.Pointer(unsafe.SliceData(b))
	if len(b) <= quietMax {
		n, _, errno = syscall.RawSyscall(number, uintptr(fd), uintptr(data), uintptr(len(b)))
	} else {
		n, _, errno = syscall.Syscall(number, uintptr(fd), uintptr(data), uintptr(len(b)))
	}
	if errno != 0 {
		return 0, errno
	}
	return int(n), nil
}
