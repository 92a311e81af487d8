package sock

import "syscall"

// Read is read(2). A signal does not interrupt it.
func Read(fd uintptr, b []byte) (int, syscall.Errno) { return retried(syscall.Read, fd, b) }

// Write is write(2), as a quiet call. A signal does not interrupt it.
func Write(fd uintptr, b []byte) (int, syscall.Errno) { return retried(quietWrite, fd, b) }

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
