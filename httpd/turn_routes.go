package httpd

import (
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/httpd/draft"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/turn"
)

// The gateway's calls to the leader of a context; package turn describes them. They are not part
// of the API, so they have a route tree of their own, which forks use too (fork_state.go).

const routeTurn = routeContext + "/turns/{key}"

// internalRoutes serves in-process and forwarded requests that no public route matches.
var internalRoutes *pathNode

func init() {
	begin := operation{
		method: "POST", route: routeTurn, serve: (*Server).serveBeginTurn, runs: onLeader, resend: always,
		role: access.Writer, older: noSuchRoute, audit: "generate", sensitive: true,
		precheck: (*Server).confineRecall, query: []string{"recall_tokens", "recall_query", "recall_scope", recallWithin},
	}
	beginWithMode := begin
	beginWithMode.route = routeContext + "/turns/" + turn.ModeInfix + "{key}"
	internalRoutes = newRouteTree([]operation{
		begin,
		beginWithMode,
		{method: "GET", route: routeTurn, serve: (*Server).serveRenewTurn, runs: onLeader,
			role: access.Writer, older: noSuchRoute, query: []string{"anchor"}},
		{method: "DELETE", route: routeTurn, serve: (*Server).serveEndTurn, runs: onLeader, resend: always,
			role: access.Writer, older: noSuchRoute, query: []string{"failed", "overlapped"}, audit: "generate_end"},
		{method: "GET", route: routeForkState, serve: (*Server).serveForkState, runs: onLeader, role: access.Writer},
		{method: "GET", route: routeVisibleItems, serve: (*Server).serveVisibleItems, runs: onLeader},
		{method: "GET", route: routeVisibleItems + "/{item_id}", serve: (*Server).serveVisibleItem, runs: onLeader},
	})
}

// serveBeginTurn serves the POST.
func (s *Server) serveBeginTurn(ctx *fasthttp.RequestCtx, w *work) {
	key, ok := messageID(ctx)
	if !ok {
		return
	}
	r, err := turn.DecodeRequest(ctx.Request.Body())
	if err != nil {
		writeError(ctx, errInvalidRequest, err.Error())
		return
	}
	if !s.intake(ctx, w) || !s.follows(ctx, w, state.RulesKeep, "the gateway") {
		return
	}
	recall, ok := queryRecall(ctx, false)
	if !ok {
		return
	}
	t := &turnStart{recall: recall, past: past{s: s, ctx: ctx, w: w}, Request: r}
	t.out.KnowsEstimator = s.counters.of(s.cfg.Counter, r.New.Estimator) != nil
	// The lock comes first, so that the view has the turn that held it before.
	if !r.ReadOnly {
		t.out.Busy, t.out.Held = s.turns.Lock(string(w.id), string(key), true, time.Now())
	}
	// In the mode Record, a side request does not wait for the turn of its thread.
	waits := t.out.Busy && r.After == 0 && !r.Extends
	if waits && r.Mode != turn.Record {
		t.respondWithoutWindow()
		return
	}
	ok = s.readTurnState(ctx, w, &t.out.State) && !keyWasUsed(ctx, w, key) && t.locate()
	if w.view.Ext == nil {
		// The turn will create the context, with this estimator.
		w.parser.ForImages(s.counters.get(s.cfg.Counter, r.New.Estimator).images)
	}
	switch {
	case !ok:
	case waits, t.out.Side, r.MustExist && t.out.Incarnation == "":
		t.respondWithoutWindow()
	default:
		ok = t.respond()
	}
	if !ok || t.out.Fork || t.out.Side {
		s.turns.Unlock(string(w.id), string(key))
	}
}

// keyWasUsed rejects a turn whose Idempotency-Key belongs to a stored write.
func keyWasUsed(ctx *fasthttp.RequestCtx, w *work, key []byte) (used bool) {
	if c := w.view.Context(); c != nil {
		_, used = c.Keyed(draft.HashKey(string(key)))
	}
	if used {
		writeError(ctx, errKeyReused, "the turn with this Idempotency-Key is stored already, and the model was not called; "+
			"read its reply from the context, or send a new key")
	}
	return used
}

// readTurnState fills w.view and st. A context that does not exist leaves both as they are.
func (s *Server) readTurnState(ctx *fasthttp.RequestCtx, w *work, st *turn.State) (ok bool) {
	v := &w.view
	if !s.read(ctx, w) {
		v.Reset()
		return !w.notLeader && errorCode(ctx.Response.Body()) == errContextNotFound.code
	}
	if v.Ext.Tombstoned {
		writeOutcome(ctx, state.CodeTombstoned)
		return false
	}
	st.Incarnation = incarnationOf(v)
	st.Version, st.LastSeq, st.Anchor = v.Version, v.Last, v.Ext.Edits.Down(v.Last)
	return true
}

// serveRenewTurn serves the GET.
func (s *Server) serveRenewTurn(ctx *fasthttp.RequestCtx, w *work) {
	key, ok := messageID(ctx)
	if !ok {
		return
	}
	var out turn.Window
	out.Busy, out.Held = s.turns.Lock(string(w.id), string(key), false, time.Now())
	if !s.readTurnState(ctx, w, &out.State) {
		return
	}
	if out.Anchor = queryUint(ctx, "anchor"); out.Anchor > out.LastSeq || out.Anchor > 0 && w.view.Ext.Edits.Shown(out.Anchor) == 0 {
		out.Anchor = 0
	}
	endBody(ctx, out.AppendHead(beginBody(ctx, fasthttp.StatusOK)))
}

// serveEndTurn serves the DELETE. The parameter failed is the digest of a request that stored
// nothing.
func (s *Server) serveEndTurn(ctx *fasthttp.RequestCtx, w *work) {
	key, ok := messageID(ctx)
	if !ok {
		return
	}
	if digest := queryUint(ctx, "failed"); digest != 0 {
		overlapped, _ := queryFlag(ctx, "overlapped")
		s.turns.NoteFailure(string(w.id), digest, overlapped, time.Now())
	}
	s.turns.Unlock(string(w.id), string(key))
	ctx.Response.SetStatusCode(fasthttp.StatusNoContent)
}

// queryUint returns a parameter of an internal call, or 0 if it is missing.
func queryUint(ctx *fasthttp.RequestCtx, name string) uint64 {
	var buf [64]byte
	_, query := target(ctx)
	value, _ := parameter(&buf, query, name)
	n, _ := strconv.ParseUint(string(value), 10, 64)
	return n
}
