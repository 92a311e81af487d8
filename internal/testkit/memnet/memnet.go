// Package memnet is a network in memory, for tests under testing/synctest. A goroutine that reads a
// real socket does not count as waiting, so the fake clock would stand still.
package memnet

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Network is the loopback interface of one rig, without sockets.
type Network struct {
	mu        sync.Mutex
	listeners map[string]*memoryListener // by address
	ports     int                        // given out by ListenAnywhere
}

// backlog is how many connections a listener holds before it accepts them. It refuses more.
const backlog = 128

// New returns a network without listeners.
func New() *Network { return &Network{listeners: map[string]*memoryListener{}} }

// ListenAnywhere listens on a new port.
func (m *Network) ListenAnywhere() (net.Listener, error) {
	m.mu.Lock()
	m.ports++
	port := 10000 + m.ports
	m.mu.Unlock()
	return m.Listen("127.0.0.1:" + strconv.Itoa(port))
}

// Listen listens on an address, unless it is in use.
func (m *Network) Listen(addr string) (net.Listener, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.listeners[addr] != nil {
		return nil, syscall.EADDRINUSE
	}
	ln := &memoryListener{network: m, addr: memoryAddr(addr), pending: make(chan net.Conn, backlog)}
	m.listeners[addr] = ln
	return ln, nil
}

// Release frees an address, as the death of a process does. Its listener gets no more connections,
// and no error until it is closed.
func (m *Network) Release(addr string) {
	m.mu.Lock()
	defer m.mu.Unlock()
	delete(m.listeners, addr)
}

// Dial takes a millisecond. Nodes that have swapped addresses wake each other to dial again until
// discovery corrects the addresses, and the fake clock must get there.
func (m *Network) Dial(_ context.Context, addr string) (net.Conn, error) {
	time.Sleep(time.Millisecond)
	m.mu.Lock()
	defer m.mu.Unlock()
	ln := m.listeners[strings.Replace(addr, "localhost:", "127.0.0.1:", 1)]
	if ln == nil || len(ln.pending) == backlog {
		return nil, syscall.ECONNREFUSED
	}
	near, far := Pipe(ln.addr.String())
	ln.pending <- far
	return near, nil
}

// Pipe returns both ends of a connection to addr.
func Pipe(addr string) (near, far net.Conn) {
	there, back := newMemoryStream(), newMemoryStream()
	near = &memoryConn{addr: memoryAddr(addr), in: back, out: there}
	far = &memoryConn{addr: memoryAddr(addr), in: there, out: back}
	return near, far
}

// memoryListener is a net.Listener of a Network.
type memoryListener struct {
	network *Network
	addr    memoryAddr
	pending chan net.Conn // closed by Close, under network.mu
	closed  bool
}

func (l *memoryListener) Accept() (net.Conn, error) {
	c, ok := <-l.pending
	if !ok {
		return nil, net.ErrClosed
	}
	return c, nil
}

// Close frees the address, and ends the connections that were not accepted.
func (l *memoryListener) Close() error {
	l.network.mu.Lock()
	defer l.network.mu.Unlock()
	if l.closed {
		return net.ErrClosed
	}
	l.closed = true
	// After Release, the address may be another listener's.
	if l.network.listeners[l.addr.String()] == l {
		delete(l.network.listeners, l.addr.String())
	}
	close(l.pending)
	for c := range l.pending {
		_ = c.Close()
	}
	return nil
}

func (l *memoryListener) Addr() net.Addr { return l.addr }

type memoryAddr string

func (memoryAddr) Network() string  { return "memory" }
func (a memoryAddr) String() string { return string(a) }

// memoryConn is one end of a connection. Unlike with net.Pipe, a write does not wait for the
// reader: both ends of a snapshot transfer write at the same time, and rely on the buffers of TCP.
type memoryConn struct {
	addr    memoryAddr // of the listener
	in, out *memoryStream
}

// memoryStream is one direction of a connection. Its buffer has no limit.
type memoryStream struct {
	mu            sync.Mutex
	changed       sync.Cond // wakes the reader
	buffer        bytes.Buffer
	readerClosed  bool
	writerClosed  bool
	readDeadline  time.Time
	writeDeadline time.Time
	delay         time.Duration // see Delay
	inFlight      []packet      // the writes that are not in buffer yet, oldest first
}

func newMemoryStream() *memoryStream {
	s := &memoryStream{}
	s.changed.L = &s.mu
	return s
}

// update calls change under the lock, and wakes the reader.
func (s *memoryStream) update(change func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change()
	s.changed.Broadcast()
}

// wait waits for an update, or for the read deadline. The caller holds the lock.
func (s *memoryStream) wait() {
	if !s.readDeadline.IsZero() {
		timer := time.AfterFunc(time.Until(s.readDeadline), func() { s.update(func() {}) })
		defer timer.Stop()
	}
	s.changed.Wait()
}

func hasPassed(deadline time.Time) bool { return !deadline.IsZero() && !time.Now().Before(deadline) }

func (c *memoryConn) Read(p []byte) (int, error) {
	s := c.in
	s.mu.Lock()
	defer s.mu.Unlock()
	for {
		switch {
		case s.readerClosed:
			return 0, net.ErrClosed
		case hasPassed(s.readDeadline):
			return 0, os.ErrDeadlineExceeded
		case s.buffer.Len() > 0:
			return s.buffer.Read(p)
		case s.writerClosed && len(s.inFlight) == 0:
			return 0, io.EOF
		}
		s.wait()
	}
}

func (c *memoryConn) Write(p []byte) (int, error) {
	s := c.out
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.writerClosed:
		return 0, net.ErrClosed
	case hasPassed(s.writeDeadline):
		return 0, os.ErrDeadlineExceeded
	case s.readerClosed:
		return 0, syscall.EPIPE
	case s.delay > 0:
		s.sendLater(p)
		return len(p), nil
	}
	s.changed.Broadcast()
	return s.buffer.Write(p)
}

func (c *memoryConn) Close() error {
	c.in.update(func() { c.in.readerClosed = true })
	c.out.update(func() { c.out.writerClosed = true })
	return nil
}

func (c *memoryConn) SetDeadline(t time.Time) error {
	return errors.Join(c.SetReadDeadline(t), c.SetWriteDeadline(t))
}

func (c *memoryConn) SetReadDeadline(t time.Time) error {
	c.in.update(func() { c.in.readDeadline = t })
	return nil
}

func (c *memoryConn) SetWriteDeadline(t time.Time) error {
	c.out.update(func() { c.out.writeDeadline = t })
	return nil
}

func (c *memoryConn) LocalAddr() net.Addr  { return c.addr }
func (c *memoryConn) RemoteAddr() net.Addr { return c.addr }

// PeerClosed reports whether the other end has closed, which a server otherwise asks the kernel.
func (c *memoryConn) PeerClosed() bool {
	c.in.mu.Lock()
	defer c.in.mu.Unlock()
	return c.in.writerClosed
}

// CloseWrite ends one direction, so that a server can read the rest of a request that it has rejected.
func (c *memoryConn) CloseWrite() error {
	c.out.update(func() { c.out.writerClosed = true })
	return nil
}
