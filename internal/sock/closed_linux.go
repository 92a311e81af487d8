package sock

import "golang.org/x/sys/unix"

// PeerClosed reports whether the other side has closed a socket. Unread bytes, such as the alert with
// which TLS ends, do not hide that.
func PeerClosed(fd uintptr) bool {
	ready, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0)
	return ready > 0
}
