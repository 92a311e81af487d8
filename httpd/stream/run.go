package stream

import (
	"net"
	"runtime/debug"
	"time"

	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/shard/state"
)

// transport is the part of a stream that differs between WebSocket, SSE and relay.
type transport interface {
	// read handles the client's bytes until the client ends the stream or is silent for too long.
	// Then it calls s.end. It runs on a goroutine of its own.
	read(s *Stream, r *reader)
	// hello appends the bytes before the first event.
	hello(dst []byte) []byte
	// next appends the next event of the stream, framed. ok is false if there is none.
	next(s *Stream, dst []byte) (out []byte, kind state.EventKind, ok bool)
	ping(dst []byte) []byte
	// pong appends the answer to a ping of the client's.
	pong(dst, payload []byte) []byte
	// frameEnd returns the first end of a frame at or after offset n > 0 of buf, which starts with
	// a frame. If the bytes up to n were written, the stream completes the frame up to there. 0: it
	// does not complete it.
	frameEnd(buf []byte, n int) int
	// goodbye appends the end of the stream.
	goodbye(dst []byte, c cause) []byte
	// whole says whether the client has a complete answer then, so that the connection is good for
	// its next request.
	whole(c cause) bool
}

// run serves the stream on conn until it ends. When it returns, conn may be closed: the kernel has
// all bytes that the client shall still read.
func (s *Stream) run(conn net.Conn, t transport) {
	defer s.Release()
	if !s.set.begin(s) {
		return
	}
	s.logLine(ops.LevelDebug, "stream_opened").Send("a stream was opened")
	s.out.open(conn, s.opt)

	r := newReader(s, conn, t)
	s.reader = r
	c, said := s.serve(t)
	s.closed(c)
	switch {
	case s.whole:
		return
	case !said || c == causeClient: // nobody is there to wait for
	case c == causeSlow && s.kind != kindRelay:
		r.wait(s.opt.Linger, s.set.stop)
	default:
		r.wait(farewell, nil)
	}
	r.stop()
}

// panicked logs a bug that ends the stream.
func (s *Stream) panicked(v any) {
	s.set.log.Panicked(kinds[s.kind].route, []byte(s.id), v, debug.Stack())
}

// logLine begins a log line about the stream.
func (s *Stream) logLine(level ops.Level, typ string) *ops.LogLine {
	return s.set.log.Line(level, typ).Str("context_id", s.id).Str("transport", s.kind.String()).
		Uint("version", s.place.version)
}

// closed counts and logs the end of the stream. After it, run only waits for the client to read the
// end.
func (s *Stream) closed(c cause) {
	s.set.metrics.closed[c].Inc()
	level := ops.LevelDebug
	if c == causeSlow {
		level = ops.LevelWarn
	}
	s.logLine(level, "stream_closed").Str("reason", c.String()).Dur("open_ms", time.Since(s.opened)).
		Send("a stream ended")
}

// serve sends events until the stream ends, then the transport's goodbye. It returns the cause, and
// whether the kernel has the goodbye.
func (s *Stream) serve(t transport) (c cause, said bool) {
	defer func() {
		if v := recover(); v != nil { // a bug must end this stream only
			s.panicked(v)
			c, said = causePanic, s.out.last(t.goodbye(nil, causePanic))
		}
	}()
	s.attached = time.Now()
	s.startFeed() // before the first look, so that nothing is missed in between
	defer func() { s.feed.close() }()
	defer s.share.Release()
	s.readDrafts()
	defer s.closeDrafts()
	ping := time.NewTicker(s.opt.PingInterval)
	defer ping.Stop()

	b := s.set.bufs.get()
	*b = t.hello(*b)
	for {
		var written int
		if *b, written, c = s.catchUp(t, *b, ping.C); c != causeNone {
			said = s.goodbye(t, *b, written, c)
			s.set.bufs.put(b)
			return c, said
		}
		s.set.bufs.put(b) // a sleeping stream holds no buffer
		s.share.Release()
		select {
		case <-s.wake:
			b = s.set.bufs.get()
		case <-s.quit:
			b = s.set.bufs.get()
		case <-ping.C:
			b = s.set.bufs.get()
			*b = s.ping(t, *b)
		case payload := <-s.pong:
			b = s.set.bufs.get()
			*b = t.pong(*b, payload)
		}
	}
}

// catchUp sends the bytes in buf and then all events up to the present. When the stream ends, it
// returns buf and how much of it was written.
func (s *Stream) catchUp(t transport, buf []byte, ping <-chan time.Time) (_ []byte, written int, c cause) {
	defer func() { s.feed.rest() }() // a sleeping stream keeps no pages in memory
	var unread error
	defer func() {
		if unread != nil {
			written, c = 0, causeLost // the client resumes after the last event that it got
		}
	}()
	defer state.CatchUnread(&unread)
	for !s.feed.look() {
		if c := s.reattach(); c != causeNone {
			return buf, 0, c
		}
	}
	for {
		if c := s.ended(); c != causeNone {
			return buf, 0, c
		}
		select {
		case <-ping:
			buf = s.ping(t, buf)
		case payload := <-s.pong:
			buf = t.pong(buf, payload)
		default:
		}
		kind, more := state.EventOther, true
		// A large event ends the batch, even if a guard has removed its message.
		for more && len(buf) < batchBytes && kind != state.EventTombstoned && s.share.Size() == 0 {
			if buf, kind, more = t.next(s, buf); more {
				s.set.metrics.events[kind].Inc()
			}
		}
		if len(buf) > 0 {
			if written, c = s.write(buf); c != causeNone {
				return buf, written, c
			}
			buf = buf[:0]
		}
		if s.share.Size() > 0 {
			buf = nil // it is as large as the event
			s.share.Release()
		}
		if kind == state.EventTombstoned {
			return buf, 0, causeTombstoned
		}
		if s.finished {
			return buf, 0, causeFinished
		}
		if !more {
			return buf, 0, s.ended()
		}
	}
}

func (s *Stream) ping(t transport, dst []byte) []byte {
	s.set.metrics.pings.Inc()
	return t.ping(dst)
}

// write hands buf to the kernel. While it is blocked, the stream holds no view, so that a slow
// client keeps no evicted pages in memory, and checks again and again whether to give the client
// up.
func (s *Stream) write(buf []byte) (written int, c cause) {
	if s.share.Size() > 0 {
		s.share.Set(cap(buf)) // the other copies are garbage
	}
	var began time.Time
	blocked, head := false, uint64(0)
	written, c = s.out.write(buf, func() cause {
		s.feed.rest()
		now := s.feed.head()
		if !blocked {
			blocked, head = true, now
			began = time.Now()
		}
		if c := s.ended(); c != causeNone {
			return c
		}
		if now > head+s.opt.MaxLag || s.holdsUpOthers(began) {
			return causeSlow
		}
		return causeNone
	})
	s.set.metrics.bytes.Add(written)
	if blocked {
		s.feed.look() // a lost feed has signalled wake: the stream sees it before the next sleep
	}
	return written, c
}

// goodbye writes the rest of the frame that was cut at offset written of buf, if any, and the
// transport's goodbye. It returns whether the kernel has them.
func (s *Stream) goodbye(t transport, buf []byte, written int, c cause) bool {
	if c == causeGone {
		return false
	}
	last := buf[:0:0]
	if written > 0 {
		end := t.frameEnd(buf, written)
		if end == 0 {
			return s.out.last(nil)
		}
		last = append(last, buf[written:end]...)
	}
	last = t.goodbye(last, c)
	// The reader ends before the client can know that its next request may come.
	if t.whole(c) && s.params.Client.KeepsOn && s.reader.release() {
		s.whole = s.out.next(last)
		return s.whole
	}
	return s.out.last(last)
}

// Whole says, after the stream has been served, that the client has a complete answer and that its
// next request may come over the same connection. HTTP/1.1 clients expect that: some lose a request
// that they send while the server closes.
func (s *Stream) Whole() bool { return s.whole }

// reattach replaces a lost feed. If none is found in time, it returns causeLost: the client gets
// 1001 and comes back with its cursor, here or to another node. Options.Reattach counts from the
// first of several feeds that were lost in a row.
func (s *Stream) reattach() cause {
	if s.params.draftsOnly {
		return causeLost // the other node looks for the new leader itself
	}
	now := time.Now()
	if s.lost.IsZero() || now.Sub(s.attached) > s.opt.Reattach {
		s.lost = now
	}
	left := s.opt.Reattach - now.Sub(s.lost)
	if left <= 0 {
		return causeLost
	}
	s.feed.close()
	s.params.Resume, s.params.Version = true, s.place.version
	f, _, code := s.set.findFeed(s.kind, []byte(s.id), &s.params, left, s.quit)
	if c := s.ended(); c != causeNone {
		if code == state.CodeOK {
			f.close()
		}
		return c
	}
	if code != state.CodeOK {
		return causeLost
	}
	s.set.metrics.reattached.Inc()
	s.feed, s.attached = f, time.Now()
	s.judged = false // another context may have the id by now, and its versions begin again
	s.resume.begin(s.place)
	s.startFeed()
	return causeNone
}

// nextUnguarded appends the next event of the feed to dst. It leaves out the events that the client
// has.
func (s *Stream) nextUnguarded(dst []byte) (out []byte, e state.Event, ok bool) {
	at := len(dst)
	if s.caughtUp {
		if out, e, ok = s.nextDraft(dst); ok {
			return out, e, true
		}
	}
	for {
		out, e, ok = s.feed.next(dst[:at])
		if !ok && !s.caughtUp { // the drafts belong behind the messages that are replayed
			s.caughtUp = true
			return s.nextDraft(out)
		}
		if !ok {
			return out, e, false
		}
		dst = out
		if s.resume.has(e) {
			continue
		}
		s.place.advance(e)
		out = s.passDrafts(out, at, e)
		if s.skip.messages == 0 || e.Kind == state.EventEdit && e.Version == s.skip.version {
			return out, e, true
		}
		isCounted := e.Kind == state.EventMessage || e.Kind == state.EventCompaction
		if !isCounted || e.Version != s.skip.version {
			s.skip = resumePoint{}
			return out, e, true
		}
		s.skip.messages--
		s.skipped++
	}
}
