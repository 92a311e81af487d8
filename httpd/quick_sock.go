package httpd

import (
	"io"
	"net"
	"os"
	"syscall"

	"github.com/fastpaca/context-store/internal/sock"
)

// quickSock reads and writes a client's socket without waiting.
//
// It belongs to whoever serves the connection: its goroutine, or while that is parked its poller or
// the loop that answers.
type quickSock struct {
	raw syscall.RawConn
	// They try once, and are made once for all, so that a call allocates nothing.
	read, write, writeBoth func(fd uintptr) bool
	wait                   func(fd uintptr) bool // read, until something has come
	buf, second            []byte                // of the call in progress
	n                      int                   // its result
	errno                  syscall.Errno
}

// newQuickSock returns nil for a connection without a socket of its own (TLS, tests) and where the
// system calls are not known.
func newQuickSock(c net.Conn) *quickSock {
	tcp, ok := c.(*net.TCPConn)
	if !ok || !sock.Supported {
		return nil
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	s := &quickSock{raw: raw}
	s.read = func(fd uintptr) bool {
		s.n, s.errno = sock.Read(fd, s.buf)
		return true
	}
	s.write = func(fd uintptr) bool {
		s.n, s.errno = sock.Write(fd, s.buf)
		return true
	}
	s.writeBoth = func(fd uintptr) bool {
		s.n, s.errno = sock.WriteBoth(fd, s.buf, s.second)
		return true
	}
	s.wait = func(fd uintptr) bool { return s.read(fd) && s.errno != syscall.EAGAIN }
	return s
}

// tryRead is net.Conn's Read without waiting: 0 and no error where nothing has come.
func (s *quickSock) tryRead(b []byte) (int, error) { return s.readBy(s.read, b) }

// waitRead is net.Conn's Read.
func (s *quickSock) waitRead(b []byte) (int, error) { return s.readBy(s.wait, b) }

func (s *quickSock) readBy(read func(fd uintptr) bool, b []byte) (int, error) {
	s.buf = b
	err := s.raw.Read(read)
	s.buf = nil
	switch {
	case err != nil:
		return 0, err
	case s.errno == syscall.EAGAIN:
		return 0, nil
	case s.errno != 0:
		return 0, os.NewSyscallError("read", s.errno)
	case s.n == 0:
		return 0, io.EOF
	}
	return s.n, nil
}

// tryWrite writes what the socket takes at once, and returns how much that was; errors show to
// whoever writes the rest.
func (s *quickSock) tryWrite(b []byte) int { return s.writeBy(s.write, b, nil) }

// tryWriteBoth is tryWrite for a followed by b. Neither may be empty.
func (s *quickSock) tryWriteBoth(a, b []byte) int { return s.writeBy(s.writeBoth, a, b) }

func (s *quickSock) writeBy(write func(fd uintptr) bool, a, b []byte) int {
	s.buf, s.second = a, b
	err := s.raw.Write(write)
	s.buf, s.second = nil, nil
	if err != nil || s.errno != 0 {
		return 0
	}
	return s.n
}
