package httpd

import (
	"errors"
	"io"
	"os"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/fastpaca/context-store/internal/sock"
	"github.com/fastpaca/context-store/shard"
)

const (
	// pollAfter is how many appends in a row a connection sends before a poller reads it.
	pollAfter = 4
	// pollerProcs is how many processors share a poller.
	pollerProcs = 2
	// submitBytes is how much a poller reads before it submits what it has, so that short
	// appends do not wait until dozens of long ones have been parsed: 8 KiB of text can take a
	// millisecond.
	submitBytes = 64 << 10
)

// poller reads connections that send one append after the other, many in one turn, and submits
// their appends at once. The loop that commits an append answers it. So an append wakes no
// goroutine of its own, and those of one turn share a pass and a sync.
//
// The connection's goroutine is parked meanwhile, inside conn.Read. It gets back what is not
// simply the next append: another request, one in pieces, the client's end, a deadline, an answer
// that the client does not read.
//
//	             news               submitted             answered
//	quickParked ------> quickServing ---------> quickServing ------> quickParked
//	    ^                    |                       |
//	    | park               | not for the poller    | not answered in full
//	    |                    v                       v
//	quickWaiting        the connection's goroutine, in quickServing
type poller struct {
	s    *Server
	set  *sock.Set
	room [readBufferSize]byte

	mu    sync.Mutex
	conns map[uintptr]*conn // by their sockets

	turn  []news
	frame []byte // of a request that is forwarded

	forwards bool // some are to be flushed
	subs     []shard.Submission
	bytes    int // read since the last submit
}

// news is that there is something to read.
type news struct {
	c     *conn
	ended bool // and then no more
}

// parked is what a connection and its poller share.
type parked struct {
	poller *poller
	streak int         // appends in a row that the quick way has answered
	missed atomic.Bool // there is more to read: it is told of once, and came while c was served
	back   chan handed // to the connection's goroutine
	room   []byte      // its read buffer
	fd     uintptr
}

// handed is what the connection's goroutine gets back, in quickServing.
type handed struct {
	n      int    // bytes in parked.room
	err    error  // of the read
	unsent []byte // the end of an answer, to be written before anything else
}

// startPollers is called once. Without pollers each connection's goroutine reads.
func (s *Server) startPollers() {
	if s.cfg.Submit == nil || !sock.Supported {
		return
	}
	for range max(1, runtime.GOMAXPROCS(0)/pollerProcs) {
		set, err := sock.NewSet()
		if err != nil {
			return
		}
		p := &poller{s: s, set: set, conns: map[uintptr]*conn{}}
		s.pollers = append(s.pollers, p)
		go p.run()
	}
}

// pollerFor spreads connections over the pollers; nil: there are none.
func (s *Server) pollerFor(accepted uint64) *poller {
	if len(s.pollers) == 0 {
		return nil
	}
	return s.pollers[accepted%uint64(len(s.pollers))]
}

// stopPollers is called when no connection is left.
func (s *Server) stopPollers() {
	for _, p := range s.pollers {
		_ = p.set.Close() // of a set, which has nothing to lose
	}
}

func (p *poller) run() {
	for p.set.Wait() == nil {
		// More clients get to send, and an append costs less in a larger turn.
		runtime.Gosched()
		n := p.set.More()
		p.mu.Lock()
		for i := range n {
			fd, ended := p.set.At(i)
			if c := p.conns[fd]; c != nil {
				p.turn = append(p.turn, news{c, ended})
			}
		}
		p.mu.Unlock()
		for _, x := range p.turn {
			if p.read(x.c, x.ended); p.bytes >= submitBytes {
				p.submit()
			}
		}
		p.submit()
		clear(p.turn)
		p.turn = p.turn[:0]
	}
}

// submit sends the appends that were taken since the last call to their shards.
func (p *poller) submit() {
	p.bytes = 0
	if p.forwards {
		p.forwards = false
		p.s.cfg.FlushForwards()
	}
	if len(p.subs) > 0 {
		p.s.cfg.Submit(p.subs)
		clear(p.subs)
		p.subs = p.subs[:0]
	}
}

// read takes the append that has come on c, or wakes c's goroutine.
func (p *poller) read(c *conn, ended bool) {
	q := &c.quick
	for !q.stage.CompareAndSwap(quickParked, quickServing) {
		// Whoever parks it looks at missed afterwards.
		q.missed.Store(true)
		if q.stage.Load() != quickParked {
			return
		}
	}
	room := p.room[:min(len(p.room), len(q.room))]
	q.missed.Store(ended) // the end is read after the request
	n, err := q.sock.tryRead(room)
	p.bytes += n
	if n == len(room) {
		q.missed.Store(true)
	}
	if n == 0 && err == nil {
		c.setParked()
		return
	}
	if err == nil && p.take(c, room[:n]) {
		return
	}
	q.back <- handed{n: copy(q.room, room[:n]), err: err}
}

// park leaves c to its poller, and returns with what is for c's goroutine: bytes in b, an error, or
// neither, where it has to wait again.
func (c *conn) park(b []byte) (int, error) {
	q := &c.quick
	if q.back == nil {
		q.back = make(chan handed, 1)
	}
	q.room = b
	q.missed.Store(false)
	if !c.enterPoller() {
		c.leavePoller()
		q.poller = nil
		return c.next(b)
	}
	c.setParked() // which looks at missed: the poller may have had news already
	h := <-q.back
	c.leavePoller()
	if errors.Is(h.err, os.ErrDeadlineExceeded) && !c.read.fired.Load() {
		return 0, nil // an answer moved the deadline at the moment in which it passed
	}
	if len(h.unsent) == 0 {
		return h.n, h.err
	}
	if _, err := c.Write(h.unsent); err != nil || q.last {
		return 0, io.EOF
	}
	// The client took its time to read. Its time to send the next request begins here.
	c.read.set(c.l.after(c.l.s.cfg.IdleTimeout), c.Conn.SetReadDeadline)
	return 0, nil
}

// enterPoller comes before c is parked. A poller that has no room for c must not have taken a
// request of it.
func (c *conn) enterPoller() (ok bool) {
	q := &c.quick
	err := q.sock.raw.Control(func(fd uintptr) {
		q.fd = fd
		q.poller.mu.Lock()
		q.poller.conns[fd] = c
		q.poller.mu.Unlock()
		ok = q.poller.set.Add(fd) == nil
	})
	return ok && err == nil
}

// leavePoller ends the news of c. A connection that is closed has none, and its socket's number may
// be another's already.
func (c *conn) leavePoller() {
	q := &c.quick
	_ = q.sock.raw.Control(func(fd uintptr) { _ = q.poller.set.Remove(fd) })
	q.poller.mu.Lock()
	defer q.poller.mu.Unlock()
	if q.poller.conns[q.fd] == c {
		delete(q.poller.conns, q.fd)
	}
}

// setParked leaves c, which is in its poller's set, to whoever has news of it.
func (c *conn) setParked() {
	q := &c.quick
	q.stage.Store(quickParked)
	switch {
	case c.l.s.draining.Load():
		c.evict(io.EOF)
	case q.missed.Load() && q.stage.CompareAndSwap(quickParked, quickServing):
		// The client has sent more than one request at a time, or was very fast.
		q.missed.Store(false)
		n, err := q.sock.tryRead(q.room)
		if n == 0 && err == nil {
			c.setParked()
			return
		}
		q.back <- handed{n: n, err: err}
	}
}

// evict wakes the goroutine of c with err, if c is parked.
func (c *conn) evict(err error) {
	if c.quick.stage.CompareAndSwap(quickParked, quickServing) {
		c.quick.back <- handed{err: err}
	}
}
