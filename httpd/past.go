package httpd

import (
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

// past reads single messages of the context in w.view, wherever they are. Those that have left
// memory come in runs, since their neighbours are mostly wanted, too.
type past struct {
	s   *Server
	ctx *fasthttp.RequestCtx
	w   *work

	from uint64   // seq of the first message of run
	run  [][]byte // parts of text
	text []byte
}

const (
	// pastRun is the number of messages that are read together, and pastBytes about their size.
	pastRun   = 64
	pastBytes = 4 << 20
)

// history returns past.message for w.view, without allocating. It is valid until the next call.
func (s *Server) history(ctx *fasthttp.RequestCtx, w *work) state.History {
	w.past = past{s: s, ctx: ctx, w: w}
	if w.history == nil {
		w.history = w.past.message
	}
	return w.history
}

// message returns the stored JSON of a message, valid until the next call. If ok is false it cannot
// be read, and the error is answered.
func (p *past) message(seq uint64) (json []byte, ok bool) {
	v := &p.w.view
	if seq >= v.First {
		json, _, _ = v.Message(seq)
		return json, true
	}
	if !p.has(seq) {
		first := seq - seq%pastRun
		if !p.read(max(first, 1), min(first+pastRun, v.First)-1) {
			return nil, false
		}
		if !p.has(seq) && !p.read(seq, seq) { // large messages
			return nil, false
		}
	}
	return p.run[seq-p.from], true
}

// has says whether a message was read with the others.
func (p *past) has(seq uint64) bool { return seq >= p.from && seq-p.from < uint64(len(p.run)) }

// forward is message for a walk over the log: it reads as many at once as pastBytes allow.
func (p *past) forward(seq uint64) (json []byte, ok bool) {
	if first := p.w.view.First; seq < first && !p.has(seq) && !p.read(seq, first-1) {
		return nil, false
	}
	return p.message(seq)
}

// read reads the messages from .. to, at least the first.
func (p *past) read(from, to uint64) (ok bool) {
	text, next, ok := p.s.old(p.ctx, p.w, append(p.text[:0], '['), from, to, pastBytes)
	if !ok {
		return false
	}
	p.text = append(text, ']')
	p.from, p.run = from, p.run[:0]
	for all := jsonscan.Array(p.text, 0); all.Next(); {
		p.run = append(p.run, all.Value())
	}
	if uint64(len(p.run)) != next-from {
		p.run = p.run[:0]
		writeError(p.ctx, errUnavailable, errHistory)
		return false
	}
	return true
}

// appendRange appends the messages from .. to, separated by commas, up to maxBytes and at least
// one. next is the first that was not appended.
func (p *past) appendRange(dst []byte, from, to uint64, maxBytes int) (_ []byte, next uint64, ok bool) {
	v := &p.w.view
	next, began := from, len(dst)
	if from < v.First {
		if dst, next, ok = p.s.old(p.ctx, p.w, dst, from, min(to, v.First-1), maxBytes); !ok || next < v.First || next > to {
			return dst, next, ok
		}
		if maxBytes -= len(dst) - began; v.MessagesLen(next, next) > maxBytes {
			return dst, next, true
		}
		dst = append(dst, ',')
	}
	n, size := p.w.page(next, to, maxBytes, false)
	return v.AppendMessages(room(dst, size), next, next+n-1), next + n, true
}
