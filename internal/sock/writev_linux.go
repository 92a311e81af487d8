//go:build !race

package sock

import (
	"syscall"
	"unsafe"
)

// WriteBoth is writev(2) for two slices that are not empty. A signal does not interrupt it.
func WriteBoth(fd uintptr, a, b []byte) (int, syscall.Errno) {
	both := [2]syscall.Iovec{{Base: &a[0]}, {Base: &b[0]}}
	both[0].SetLen(len(a))
	both[1].SetLen(len(b))
	for {
		n, _, e := syscall.Syscall(syscall.SYS_WRITEV, fd, uintptr(unsafe.Pointer(&both)), uintptr(len(both)))
		if e == 0 {
			return int(n), 0
		}
		if e != syscall.EINTR {
			return 0, e
		}
	}
}
