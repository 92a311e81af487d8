package httpd

import (
	"bytes"
	"errors"
	"time"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/store/edit"
)

// findWait bounds the time in which a request waits for others that edit the same context, and
// reads the ids of a long history. The next request goes on where it ended. A node that has
// forwarded the request gives up a little later: it could not tell whether anything was written.
const findWait = 2 * time.Second

// finder finds the messages of a context by their ids. While it is open, no other request on this
// node edits the context.
type finder struct {
	edit.Finder
	past
	until time.Time // findWait after the beginning
}

// newFinder returns a finder for w.view that has no index yet.
func (s *Server) newFinder(ctx *fasthttp.RequestCtx, w *work) *finder {
	f := &finder{past: past{s: s, ctx: ctx, w: w}, until: time.Now().Add(findWait)}
	f.Finder = edit.Finder{View: &w.view, Message: f.message, Forward: f.forward}
	f.Late = func() bool { return time.Now().After(f.until) }
	return f
}

// openFinder returns the finder of w.id, with the present state in w.view. If ok is false it has
// answered the error, or this node does not lead the shard (w.notLeader).
func (s *Server) openFinder(ctx *fasthttp.RequestCtx, w *work) (f *finder, ok bool) {
	if !s.read(ctx, w) {
		return nil, false
	}
	f = s.newFinder(ctx, w)
	f.Index, ok = s.ids.Acquire(w.id, findWait)
	if !ok {
		writeError(ctx, errOverloaded, "timed out waiting for other edits of this context, and nothing was written; retry with backoff")
		return nil, false
	}
	if !s.read(ctx, w) { // what they have written
		f.close()
		return nil, false
	}
	return f, true
}

func (f *finder) close() { f.s.ids.Release(f.Index) }

// find returns the newest message of the live view with this id; seq is 0 if there is none. If ok
// is false the error is answered.
func (f *finder) find(id string) (seq uint64, json []byte, ok bool) {
	seq, json, err := f.Find(id)
	return seq, json, f.planned(err)
}

// planned reports whether err, an error of package edit, is nil. Otherwise the error is written.
func (f *finder) planned(err error) bool {
	var beyond *edit.BeyondEndError
	switch {
	case err == nil:
		return true
	case errors.Is(err, edit.ErrIndexing):
		writeError(f.ctx, errUnavailable, err.Error())
	case errors.Is(err, edit.ErrTooManyCopies):
		writeError(f.ctx, errPayloadTooLarge, err.Error())
	case errors.As(err, &beyond):
		now := state.Result{Version: f.View.Version, LastSeq: f.View.Last}
		writeSeqBeyondEnd(f.ctx, "from_seq", beyond.Seq, &now, "specify an existing message")
	}
	return false // for edit.ErrHistory, past has written the error
}

// messageID returns the decoded id of a message, the segment of the path behind messages, or
// answers the error.
func messageID(ctx *fasthttp.RequestCtx) (id []byte, ok bool) {
	path, _ := target(ctx)
	if r, _ := match(path); r == routePurgeMessage {
		path = bytes.TrimSuffix(path, []byte(purgePath))
	}
	raw := path[bytes.LastIndexByte(path, '/')+1:]
	id, ok = decodeSegment(raw)
	if !ok || len(id) == 0 || len(id) > body.MessageIDMax || !utf8.Valid(id) {
		writeError(ctx, errInvalidMessageID, "a message id in a path is 1 to 1024 bytes of UTF-8, percent-encoded; / is %2F")
		return nil, false
	}
	return id, true
}

// decodeSegment percent-decodes a segment of a path into memory of its own.
func decodeSegment(raw []byte) (text []byte, ok bool) {
	text, ok = make([]byte, 0, len(raw)), true
	for i := 0; i < len(raw) && ok; i++ {
		c := raw[i]
		if c == '%' {
			c, ok = unhex(raw[i+1:])
			i += 2
		}
		text = append(text, c)
	}
	return text, ok
}
