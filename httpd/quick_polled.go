package httpd

import (
	"io"
	"time"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// resendWithin is how old an append may be that another node has not taken, to be sent again. A leader
// with a slow disk returns it after about a second. One that has used up store.RouteWait is not sent again.
const resendWithin = 2 * time.Second

// take submits the append that request is, or sends it to the shard's leader. It returns false if
// it is not for the poller.
func (p *poller) take(c *conn, request []byte) bool {
	s, h := p.s, &c.quick.head
	if !h.parse(request) || h.size != len(request) || !c.admitQuick() || !c.passesGate() {
		return false
	}
	a := s.take(h.id, h.incarnation, request, h.body, h.key, false)
	if a == nil {
		return false
	}
	a.conn, a.began = c, c.l.elapsed()
	a.w.tally.inflight.Add(1)
	group := state.Of(a.w.ID)
	if a.request != nil {
		p.subs = append(p.subs, shard.Submission{Group: group, Request: a.request})
		return true
	}
	p.frame = h.appendForwarded(p.frame[:0], request[h.body:])
	if s.cfg.ForwardLater(group, p.frame, h.key != nil, a.later) {
		p.forwards = true
		return true
	}
	a.w.tally.inflight.Add(-1)
	a.release()
	return false
}

// answerPolledForward is answerPolled for an append that another node has answered. It runs on the
// reader of that node's connection.
func (c *conn) answerPolledForward(a *takenAppend, answer []byte, code state.Code) {
	q, s, w := &c.quick, c.l.s, a.w
	w.tally.inflight.Add(-1)
	if code == state.CodeNotLeader && c.l.elapsed()-a.began > resendWithin {
		code = state.CodeUnavailable
	}
	if code == state.CodeNotLeader || code == state.CodeTimeout && q.head.key != nil {
		q.unsure = code == state.CodeTimeout
		q.back <- handed{n: copy(q.room, a.text)}
		return
	}
	s.metrics.forward.count(code)
	c.survive(a, func() bool {
		c.finishForwarded(w, answer, code, a.text, a.body, a.began)
		return true
	})
	c.sendPolled(w)
}

// answerPolled answers an append that take has submitted. It runs on the shard's loop, so it
// leaves an answer that the client does not take at once to the connection's goroutine.
func (c *conn) answerPolled(a *takenAppend, r *shard.Request) {
	q, w := &c.quick, a.w
	w.tally.inflight.Add(-1)
	if !c.survive(a, func() bool { return c.finishQuick(w, r, a.text, a.body, a.began) }) {
		q.back <- handed{n: copy(q.room, a.text)}
		return
	}
	c.sendPolled(w)
}

// survive calls finish, which makes the answer to a. If it panics, the answer is a 500: the loop
// that calls goes on for all other requests.
func (c *conn) survive(a *takenAppend, finish func() bool) (done bool) {
	defer func() {
		if v := recover(); v != nil {
			c.panickedQuick(a.w, v)
			a.w = a.s.work.New().(*work) // the old one may be in any state
			done = true
		}
	}()
	return finish()
}

// sendPolled sends the answer in c.quick.out.
func (c *conn) sendPolled(w *work) {
	q := &c.quick
	n := q.sock.tryWrite(q.out)
	w.tally.out.Add(int64(n))
	c.read.set(c.l.after(c.l.s.cfg.IdleTimeout), c.Conn.SetReadDeadline)
	switch {
	case n < len(q.out):
		q.back <- handed{unsent: q.out[n:]}
	case q.last:
		q.back <- handed{err: io.EOF}
	default:
		c.setParked()
	}
}
