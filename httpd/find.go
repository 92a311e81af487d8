package httpd

import (
	"bytes"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/fastpaca/context-store/httpd/body"
	"github.com/fastpaca/context-store/httpd/ids"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

// followRun is the number of messages that a request adds to the index at least, though it is late.
const followRun = 4096

// findWait bounds the time in which a request waits for others that edit the same context, and
// reads the ids of a long history. The next request goes on where it ended. A node that has
// forwarded the request gives up a little later: it could not tell whether anything was written.
const findWait = 2 * time.Second

// finder finds the messages of a context by their ids. While it is open, no other request on this
// node edits the context.
type finder struct {
	past
	index *ids.Index
	until time.Time // findWait after the beginning
}

// openFinder returns the finder of w.id, with the present state in w.view. If ok is false it has
// answered the error, or this node does not lead the shard (w.notLeader).
func (s *Server) openFinder(ctx *fasthttp.RequestCtx, w *work) (f *finder, ok bool) {
	if !s.read(ctx, w) {
		return nil, false
	}
	until := time.Now().Add(findWait)
	index, ok := s.ids.Acquire(w.id, findWait)
	if !ok {
		writeError(ctx, errOverloaded, "timed out waiting for other edits of this context, and nothing was written; retry with backoff")
		return nil, false
	}
	f = &finder{past: past{s: s, ctx: ctx, w: w}, index: index, until: until}
	if !s.read(ctx, w) { // what they have written
		f.close()
		return nil, false
	}
	return f, true
}

func (f *finder) close() { f.s.ids.Release(f.index) }

// find returns the newest message of the live view with this id; seq is 0 if there is none. If ok
// is false the error is answered.
func (f *finder) find(id string) (seq uint64, json []byte, ok bool) {
	if !f.follow() {
		return 0, nil, false
	}
	var quoted [128]byte
	hash := jsonscan.Hash(jsonscan.AppendQuoted(quoted[:0], id))
	ok = true
	f.index.Find(hash, func(at uint64) bool {
		if _, live := f.w.view.Ext.Edits.Place(at); !live {
			return true
		}
		var text []byte
		if text, ok = f.message(at); ok && jsonscan.Equal(state.MessageID(fieldsOf(text)), id) {
			seq, json = at, text
		}
		return ok && seq == 0
	})
	if !ok || seq > 0 {
		return seq, json, ok
	}
	if seq, json, ok = f.generated(id); seq == 0 {
		return 0, nil, ok
	}
	if _, live := f.w.view.Ext.Edits.Place(seq); !live {
		return 0, nil, true
	}
	return seq, json, true
}

// generated returns the message that an id names which the server made up for a message without
// one: msg_7 in format=ai-sdk, msg_seq_7 in the Conversations API. seq is 0 for any other id.
func (f *finder) generated(id string) (seq uint64, json []byte, ok bool) {
	digits, found := strings.CutPrefix(id, "msg_")
	digits = strings.TrimPrefix(digits, "seq_")
	seq, err := strconv.ParseUint(digits, 10, 53)
	if !found || err != nil || digits[0] == '0' || seq > f.w.view.Last {
		return 0, nil, true
	}
	// A client may choose such ids, too. Once it has used one, the id is the client's.
	if own, _, ok := f.everHad(id); !ok || own > 0 || f.w.view.PurgedSeq([]byte(id)) > 0 {
		return 0, nil, ok
	}
	if json, ok = f.message(seq); !ok || state.MessageID(fieldsOf(json)) != nil {
		return 0, nil, ok
	}
	return seq, json, true
}

// follow adds what was written since to the index.
func (f *finder) follow() (ok bool) {
	v := &f.w.view
	f.index.Of(ids.Life{CreatedMs: v.CreatedMs(), Born: v.Ext.Born})
	first := f.index.Through() + 1
	for seq := first; seq <= v.Last; seq++ {
		json, ok := f.forward(seq)
		if !ok {
			return false
		}
		hash := uint64(0)
		if id := state.MessageID(fieldsOf(json)); id != nil {
			hash = max(jsonscan.Hash(id), 1)
		}
		f.index.Add(seq, hash)
		if (seq-first+1)%followRun == 0 && seq < v.Last && time.Now().After(f.until) {
			writeError(f.ctx, errUnavailable, "the message ids of this long history are still being indexed, and nothing was written; retry shortly")
			return false
		}
	}
	return true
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
