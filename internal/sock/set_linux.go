package sock

import (
	"fmt"
	"os"
	"syscall"
	"time"
	"unsafe"
)

// SetMax is how many sockets one Wait names. The others come with the next.
const SetMax = 64

// Set is a set of sockets, of which one call names all that have something new to read. Each piece
// of news is told once: the caller reads until there is nothing left, or looks again later.
//
// Add and Remove are for any goroutine, Wait for one.
type Set struct {
	file   *os.File
	raw    syscall.RawConn
	epoll  int
	events [SetMax]syscall.EpollEvent
	n      int
	// They are made once for all, so that Wait and More allocate nothing.
	look func(epoll uintptr) bool
	more func(epoll uintptr)
}

// NewSet returns an empty set.
func NewSet() (*Set, error) {
	fd, err := syscall.EpollCreate1(syscall.EPOLL_CLOEXEC)
	if err != nil {
		return nil, os.NewSyscallError("epoll_create1", err)
	}
	return setOf(fd)
}

// setOf takes over an epoll descriptor.
func setOf(fd int) (*Set, error) {
	// Go's poller waits for the set as it does for a socket, so that no thread is blocked.
	err := syscall.SetNonblock(fd, true)
	s := &Set{epoll: fd, file: os.NewFile(uintptr(fd), "epoll")}
	if err == nil {
		// This fails if that poller has no room, as Wait would.
		err = s.file.SetReadDeadline(time.Time{})
	}
	if err == nil {
		s.raw, err = s.file.SyscallConn()
	}
	if err != nil {
		_ = s.file.Close() // of a set, which has nothing to lose
		return nil, fmt.Errorf("a set of sockets: %w", err)
	}
	s.more = s.gather
	s.look = func(epoll uintptr) bool {
		s.gather(epoll)
		return s.n > 0
	}
	return s, nil
}

// Add makes news of a socket known from now on, and that there is something to read already.
func (s *Set) Add(fd uintptr) error {
	const edge = 1 << 31 // EPOLLET, which package syscall has as a negative number
	event := syscall.EpollEvent{Fd: int32(fd), Events: syscall.EPOLLIN | syscall.EPOLLRDHUP | edge}
	return os.NewSyscallError("epoll_ctl", syscall.EpollCtl(s.epoll, syscall.EPOLL_CTL_ADD, int(fd), &event))
}

// Remove takes a socket out. One that is closed leaves by itself.
func (s *Set) Remove(fd uintptr) error {
	return os.NewSyscallError("epoll_ctl", syscall.EpollCtl(s.epoll, syscall.EPOLL_CTL_DEL, int(fd), nil))
}

// Wait blocks until there is news, which At then names, or until the set is closed.
func (s *Set) Wait() error {
	s.n = 0
	return s.raw.Read(s.look)
}

// More adds what has come since Wait, and returns how many sockets have news.
func (s *Set) More() int {
	// Control holds the descriptor. The number of a closed one may be another set's already,
	// which would miss the news that this one takes.
	_ = s.raw.Control(s.more) // fails only on a set that is closed: it has no more news
	return s.n
}

// gather asks the kernel for news, without waiting.
func (s *Set) gather(epoll uintptr) {
	if rest := s.events[s.n:]; len(rest) > 0 {
		n, _, e := syscall.RawSyscall6(syscall.SYS_EPOLL_PWAIT, epoll,
			uintptr(unsafe.Pointer(unsafe.SliceData(rest))), uintptr(len(rest)), 0, 0, 0)
		if e == 0 {
			s.n += int(n)
		}
	}
}

// At is the i-th socket with news. It may have been closed meanwhile. ended: the other side sends
// nothing after what has come.
func (s *Set) At(i int) (fd uintptr, ended bool) {
	const end = syscall.EPOLLRDHUP | syscall.EPOLLHUP | syscall.EPOLLERR
	return uintptr(s.events[i].Fd), s.events[i].Events&end != 0
}

// Close ends Wait.
func (s *Set) Close() error { return s.file.Close() }

// Supported says that the server reads and writes its sockets through this package.
const Supported = true
