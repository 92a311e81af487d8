package sock

import (
	"io"
	"net"
	"os"
	"sync"
	"syscall"
)

// direction is the state of the reads or the writes of a connection.
type direction struct {
	net.Conn
	raw syscall.RawConn
	try func(fd uintptr) (done bool) // made once, so that a call allocates nothing

	mu    sync.Mutex // held during a call
	buf   []byte
	n     int
	errno syscall.Errno
}

// socketOf returns nil unless c is an open TCP connection with nothing in between.
func socketOf(c net.Conn) syscall.RawConn {
	tcp, ok := c.(*net.TCPConn)
	if !ok || !Supported {
		return nil
	}
	raw, _ := tcp.SyscallConn()
	return raw
}

// WithQuietReads returns a connection that reads from c with quiet calls, or c if it is not TCP.
func WithQuietReads(c net.Conn) net.Conn {
	r := &quietReader{Conn: c, raw: socketOf(c)}
	if r.raw == nil {
		return c
	}
	r.try = func(fd uintptr) bool {
		r.n, r.errno = retried(quietRead, fd, r.buf)
		return r.errno != syscall.EAGAIN
	}
	return r
}

type quietReader direction

// Read implements net.Conn.
func (r *quietReader) Read(b []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.buf = b
	err := r.raw.Read(r.try)
	r.buf = nil
	switch {
	case err != nil:
		return 0, err
	case r.errno != 0:
		cause := os.NewSyscallError("read", r.errno)
		return 0, &net.OpError{Op: "read", Net: "tcp", Source: r.LocalAddr(), Addr: r.RemoteAddr(), Err: cause}
	case r.n == 0 && len(b) > 0:
		return 0, io.EOF
	}
	return r.n, nil
}

// QuietWriter returns a writer to c that begins each write with a quiet call, or c if it is not TCP.
func QuietWriter(c net.Conn) io.Writer {
	w := &quietWriter{Conn: c, raw: socketOf(c)}
	if w.raw == nil {
		return c
	}
	w.try = func(fd uintptr) bool {
		w.n, _ = Write(fd, w.buf)
		return true
	}
	return w
}

type quietWriter direction

// Write implements io.Writer.
func (w *quietWriter) Write(b []byte) (int, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.buf, w.n = b, 0
	_ = w.raw.Write(w.try)
	w.buf = nil
	if w.n == len(b) {
		return w.n, nil
	}
	// The ordinary write waits for room, or reports why there will be none.
	n, err := w.Conn.Write(b[w.n:])
	return w.n + n, err
}
