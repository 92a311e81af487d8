package httpd

import (
	"bytes"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
	"github.com/fastpaca/context-store/store/body"
)

// A part is what the leader of a shard answers to another node that gathers a page of contexts: how many, the cursor of what
// follows ("-" at the end of all), and the contexts as clients see them:
//
//	count SP cursor LF {"id":...},{"id":...}
//
// It is text of our own, and no JSON, because the depth of JSON is bounded and metadata may use up all of it.

// servePart answers a request that another node sent for the shard that the cursor points to.
func (l *listing) servePart(ctx *fasthttp.RequestCtx) error {
	if code := l.local(); code != state.CodeOK {
		return store.ReadOutcome(code)
	}
	dst := strconv.AppendUint(beginBody(ctx, fasthttp.StatusOK), uint64(l.count), 10)
	dst = append(dst, ' ')
	if l.at.end() {
		dst = append(dst, '-')
	} else {
		dst = l.at.append(dst)
	}
	return respond(ctx, append(append(dst, '\n'), l.dst...))
}

// remote adds the part of the shard at hand that its leader gives. CodeNotLeader: that is this node.
func (l *listing) remote(deadline time.Time) state.Code {
	query := "limit=" + strconv.Itoa(l.left) + "&cursor=" + string(l.at.append(nil))
	part, code := l.s.store.Peers.Ask(l.at.group, store.TopicList, partQuery(query, l.maxBytes-len(l.dst)), nil, deadline)
	if code == state.CodeOK && !l.take(part) { // from a node that does not know this request
		return state.CodeUnavailable
	}
	return code
}

// take adds a part. false: it is none.
func (l *listing) take(part []byte) bool {
	head, contexts, ok := bytes.Cut(part, []byte{'\n'})
	if !ok {
		return false
	}
	count, cursor, ok := bytes.Cut(head, []byte{' '})
	n, good := body.ParseInteger(count, maxListed)
	if !ok || !good || int(n) > l.left || (n == 0) != (len(contexts) == 0) {
		return false
	}
	next := listCursor{group: state.Shards}
	if string(cursor) != "-" && !next.parse(cursor) || next == l.at {
		return false // a cursor that stands still would have the walk never end
	}
	if n > 0 {
		if len(l.dst) > 0 {
			l.dst = append(l.dst, ',')
		}
		l.dst = append(l.dst, contexts...)
	}
	l.at, l.count, l.left = next, l.count+int(n), l.left-int(n)
	return true
}
