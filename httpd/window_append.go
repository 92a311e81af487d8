package httpd

import (
	"bytes"
	"runtime/debug"
	"slices"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/turn"
	"github.com/fastpaca/context-store/window"
)

// An append with window=true also returns the window:
//
//	201 {"seq":7,"version":7,"token_estimate":12,"window":{...}}
//	201 {"seq":7,"version":7,"token_estimate":12,"window_error":{"error":...,"message":...}}
//
// The node that accepted the connection checks the right to read, and the leader does both steps.
// Between them the request uses routeAppendWindow, never the parameter: an older node forwards
// parameters without checking them, so a token that may only append could otherwise read. An older
// leader rejects that route. It then gets a plain append, and the window is read separately.

const (
	appendWindowPath        = "/append-window"
	routeAppendWindow route = routeContext + appendWindowPath
)

const (
	windowField      = `,"window":`
	windowErrorField = `,"window_error":`
)

// The two halves of an append with a window: on the accepting node, and on the leader.
var acceptWindowAppend, leadWindowAppend operation

// This runs after the init of turn_routes.go, which creates internalRoutes.
func init() {
	acceptWindowAppend = operation{method: "POST", route: routeMessages, serve: (*Server).serveWindowAppend}
	leadWindowAppend = operation{method: "POST", route: routeAppendWindow, serve: (*Server).serveAppendThenWindow,
		runs: onLeader, resend: withKey, role: access.Writer, query: []string{turn.GuardParameter}, audit: "append"}
	internalRoutes.add(string(routeAppendWindow), &leadWindowAppend)
}

func (s *Server) precheckAppend(ctx *fasthttp.RequestCtx, w *work) bool {
	return s.precheckWrite(ctx, w, &acceptWindowAppend)
}

// precheckWrite is the precheck of appends and upserts. With window=true it checks the parameters
// of the window, so that a bad one fails before anything is written, and switches the operation.
func (s *Server) precheckWrite(ctx *fasthttp.RequestCtx, w *work, withWindow *operation) bool {
	reads, ok := queryFlag(ctx, "window")
	if !ok || !s.dropTokenSettings(ctx, w) {
		return false
	}
	if !reads {
		nameWindowParameters(ctx)
		return true
	}
	var buf [64]byte
	_, query := target(ctx)
	if value, _ := parameter(&buf, query, "if_version"); len(value) > 0 {
		// It would look like a precondition of the append.
		writeError(ctx, errInvalidQuery, `this request has "if_version" in its body, not in the query; nothing was written`)
		return false
	}
	if !s.confineRecall(ctx, w) {
		return false
	}
	if _, ok := queryWindow(ctx); !ok {
		return false
	}
	w.op = withWindow
	return true
}

// nameWindowParameters names the parameters that a write ignores for lack of window=true.
func nameWindowParameters(ctx *fasthttp.RequestCtx) {
	var buf [64]byte
	var names [][]byte
	_, query := target(ctx)
	for _, name := range windowParameters {
		if _, count := parameter(&buf, query, name); count > 0 {
			names = append(names, []byte(name))
		}
	}
	setIgnored(ctx, names)
}

// serveWindowAppend serves an append with a window on the node that accepted the connection.
func (s *Server) serveWindowAppend(ctx *fasthttp.RequestCtx, w *work) {
	defer func() { w.op = appendOperation }() // for the audit log and X-Fastpaca-Ignored

	w.id = w.decoded[:copy(w.decoded[:], w.id)] // it may point into the target
	_, query := target(ctx)
	// Blocks are added to a finished window on this node, so that window is read separately.
	withBlocks, _ := flagIn(query, "blocks")
	if !withBlocks {
		s.placeAt(ctx, w, &leadWindowAppend, appendWindowPath)
	}
	if withBlocks || noSuchRoute(ctx, ctx.Response.Body()) {
		s.placeAt(ctx, w, appendOperation, "/messages")
	}
	if ctx.Response.StatusCode() != fasthttp.StatusCreated {
		return
	}

	w.op = windowOperation
	read := s.acquireContext()
	defer s.releaseContext(read)
	response := ctx.Response.Body()
	appended, field := cutWindowField(response)
	switch {
	case field == "":
		s.readSeparately(ctx, read, w, withBlocks)
		field = joinWindow(ctx, enclosureOf(w, appended, response), &read.Response)
	case field == windowField && len(response) > retainBody && !s.reserveResponse(read, w, len(response)):
		// The leader does not know the caller's rate limit.
		field = joinWindow(ctx, enclosureOf(w, appended, response), &read.Response)
	}
	s.auditWindow(ctx, w, field)
}

// auditWindow logs the read of the window in the response to a write, unless it has failed.
func (s *Server) auditWindow(ctx *fasthttp.RequestCtx, w *work, field string) {
	if field == windowField && s.audits(w) {
		line := s.auditLine(windowOperation.auditType(), w.route, &w.who, &w.trace, ctx.Response.StatusCode())
		line.Bytes("method", ctx.Method()).Bytes("context_id", w.id).Send("audit")
	}
}

// placeAt runs the request as another operation, whose path ends with the segment last.
func (s *Server) placeAt(ctx *fasthttp.RequestCtx, w *work, op *operation, last string) {
	ctx.Request.SetRequestURIBytes(siblingTarget(ctx, last))
	w.op = op
	s.place(ctx, w)
}

// siblingTarget returns the target of the request with another path below its context.
func siblingTarget(ctx *fasthttp.RequestCtx, last string) []byte {
	path, query := target(ctx)
	const idStart = len(contextsPath + "/")
	idEnd := idStart + bytes.IndexByte(path[idStart:], '/')
	return slices.Concat(path[:idEnd], []byte(last), []byte("?"), query)
}

// readSeparately serves the window that a write describes as a read of its own, in read.
func (s *Server) readSeparately(ctx, read *fasthttp.RequestCtx, w *work, withBlocks bool) {
	read.Request.SetRequestURIBytes(siblingTarget(ctx, "/context"))
	w.unsure = false // the outcome of the write is known
	s.serve(read, w, (*Server).serveWindow)
	if withBlocks {
		s.addBlocks(read, w)
	}
}

// serveAppendThenWindow serves routeAppendWindow on the leader. If this node cannot build the
// window, the response is that of a plain append.
func (s *Server) serveAppendThenWindow(ctx *fasthttp.RequestCtx, w *work) {
	q, ok := queryWindow(ctx)
	if !ok {
		return
	}
	version, ok := s.commitAppend(ctx, w)
	if !ok || !s.viewSince(w, version) {
		return
	}
	response := ctx.Response.Body()
	appended, _ := cutWindowField(response)
	around := enclosureOf(w, appended, response)
	s.writeWindowSafely(ctx, w, &q, around)
	switch {
	case w.notLeader:
		// It would make the caller repeat the append.
		w.notLeader = false
		writeCreated(ctx, slices.Concat(appendedIn(around), around.after))
	case ctx.Response.StatusCode() == fasthttp.StatusOK:
		ctx.Response.SetStatusCode(fasthttp.StatusCreated)
	default:
		joinWindow(ctx, around, &ctx.Response)
	}
}

// viewSince fills w.view from this node's replica, and reports whether that has the version. After
// an append this read is linearizable without a round trip: the append was committed after the
// request began, so the replica has applied every write that was acknowledged before then.
func (s *Server) viewSince(w *work, version uint64) bool {
	c, code := s.store.Replica(w.id)
	if code != state.CodeOK {
		return false
	}
	c.View(&w.view)
	return w.view.Version >= version
}

// writeWindowSafely is writeWindow that turns a panic into an error response, so that the caller
// still learns of its append.
func (s *Server) writeWindowSafely(ctx *fasthttp.RequestCtx, w *work, q *windowQuery, around enclosure) {
	defer func() {
		if v := recover(); v != nil {
			s.panicked(ctx, w, v, debug.Stack())
			w.window = window.Window{} // it may be in any state
		}
	}()
	s.writeWindow(ctx, w, q, around)
}

// cutWindowField splits the response to an append. appended is the fields of the append, without
// the closing brace. field is windowField, windowErrorField or empty.
func cutWindowField(response []byte) (appended []byte, field string) {
	// The fields of a write have no text of a message, so none precedes the first match.
	at := bytes.Index(response, []byte(`,"window`))
	switch {
	case at < 0:
		return response[:bytes.LastIndexByte(response, '}')], ""
	case bytes.HasPrefix(response[at:], []byte(windowField)):
		return response[:at], windowField
	}
	return response[:at], windowErrorField
}

// enclosureOf returns the text around the window in the response to an append, in w.answer.
func enclosureOf(w *work, appended, response []byte) enclosure {
	w.answer = append(w.answer[:0], appended...)
	w.answer = append(w.answer, windowField...)
	split := len(w.answer)
	// The brace may be followed by ignoredMark, which has to stay at the end.
	w.answer = append(w.answer, response[bytes.LastIndexByte(response, '}'):]...)
	return enclosure{before: w.answer[:split], after: w.answer[split:]}
}

// appendedIn returns the fields of the append in the result of enclosureOf.
func appendedIn(around enclosure) []byte { return around.before[:len(around.before)-len(windowField)] }

// joinWindow responds with an append and with the response to the read of its window, which may be
// an error. It returns the field that it has added.
func joinWindow(ctx *fasthttp.RequestCtx, around enclosure, read *fasthttp.Response) (field string) {
	field, value := windowField, read.Body()
	if read.StatusCode() != fasthttp.StatusOK {
		field = windowErrorField
	}
	if read.StatusCode() == fasthttp.StatusTooManyRequests || read.StatusCode() == fasthttp.StatusServiceUnavailable {
		// Their usual messages say that nothing was written, and ask for a retry.
		value = []byte(`{"error":"` + errorCode(value) + `","message":"` + windowLaterMessage + `"}`)
	}
	writeCreated(ctx, slices.Concat(appendedIn(around), []byte(field), value, around.after))
	return field
}

const windowLaterMessage = "the messages are stored, but the window cannot be read now; " +
	"do not append them again, and retry GET /v1/contexts/{id}/context with backoff"

// writeCreated replaces the response, which may be an error, by a 201.
func writeCreated(ctx *fasthttp.RequestCtx, body []byte) {
	ctx.Response.Header.Del(fasthttp.HeaderRetryAfter)
	ctx.Response.SetStatusCode(fasthttp.StatusCreated)
	ctx.Response.SetBodyRaw(body)
}
