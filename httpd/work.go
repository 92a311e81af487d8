package httpd

import (
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/httpd/limit"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/window"
)

// work is everything that one request needs besides fasthttp's own memory. It is pooled, so that a
// request in steady state allocates nothing.
type work struct {
	route route
	path  *pathNode  // nil if no route has the path
	op    *operation // nil if the route does not accept the method
	id    []byte     // the decoded context id, part of the path or of decoded

	who     access.Principal // the caller
	ticket  limit.Ticket     // of a caller with limits
	entered bool             // who is allowed the operation

	// For the audit log.
	trace      trace
	hiddenID   []byte // the requested id, if hide has replaced it
	tokenID    string // of the token that the request has issued or revoked
	purge      *purgeAudit
	shorterTTL uint64 // the TTL that the request sets, if that shortens it
	relayed    bool   // the request has called a model without a context

	local     bool // from the in-process client, which has set who
	byFeature bool // a local call of a feature's handler, for its client
	forwarded bool // by another node: authenticated there, and not to be forwarded again
	notLeader bool // the handler met CodeNotLeader: it wrote nothing and answered nothing
	replica   bool // reads come from this node's replica, which follows
	unsure    bool // an attempt on another node may have been carried out
	creates   bool // the append makes the context if there is none

	// ownResponse says that a feature has written the response, even if it looks like an error of
	// ours.
	ownResponse bool

	rules uint32 // of the shard, after intake

	fork *state.Context // the target, if the request is a write of a copier (fork_target.go)

	admitted int // bytes of the answer that admit has reserved

	decoded [maxID]byte

	// See Server.history.
	past    past
	history state.History

	view   state.View
	window window.Window
	parser body.Parser
	answer []byte // scratch
	tally  *tally
}

// release drops what would keep other memory alive while w waits in the pool.
func (w *work) release() {
	w.route, w.id, w.forwarded, w.notLeader, w.unsure = routeNone, nil, false, false, false
	w.rules, w.creates, w.local, w.who = 0, false, false, access.Principal{}
	w.path, w.op, w.purge = nil, nil, nil
	w.shorterTTL, w.relayed, w.byFeature = 0, false, false
	w.ticket, w.entered, w.hiddenID, w.tokenID = limit.Ticket{}, false, nil, ""
	w.view, w.ownResponse = state.View{}, false
	w.past, w.fork = past{}, nil
	w.window.Reset()
	w.parser.Reset()
	if cap(w.answer) > retainBody {
		w.answer = nil
	}
}

// honest returns CodeTimeout in place of a code that says that nothing was written where an attempt before may have been
// carried out: the next one's refusal is no word about that.
func (w *work) honest(c state.Code) state.Code {
	if !w.unsure {
		return c
	}
	switch c {
	case state.CodeUnavailable, state.CodeNotLeader, state.CodeStorageFull, state.CodeOverloaded, state.CodeShuttingDown:
		return state.CodeTimeout
	}
	return c // the state machine's word, which holds for every attempt with the same key
}

// streams reports whether the response to the request is a stream.
func (w *work) streams() bool { return w.op != nil && w.op.stream }

// untrusted reports whether only the scope send or view allows the request.
func (w *work) untrusted() bool {
	return w.who.Grant != nil && w.who.Grant.Scopes&w.op.scopes&^access.Untrusted == 0
}
