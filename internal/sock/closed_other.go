//go:build !linux

package sock

import "syscall"

// PeerClosed reports whether the other side has closed a socket that has no unread bytes.
func PeerClosed(fd uintptr) bool {
	n, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
	return err == nil && n == 0 || err == syscall.ECONNRESET
}
