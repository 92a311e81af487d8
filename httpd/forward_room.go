package httpd

import (
	"bytes"
	"math"
	"strconv"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/store"
)

// Only the node with a client's connection knows the caller and its room, and only the leader knows the
// size of a response. So a forwarded read carries an allowance, and a larger response takes two calls:
//
//	GET .../messages?&allowance=1048576      503 {"error":"overloaded",...,"needs_room":10000000}
//	the caller waits for room on its own node
//	GET .../messages?&allowance=2147483647   200
//
// A caller without room thus costs the leader and the links between nodes next to nothing. An append
// is not repeated: the leader leaves its window out, which is then a read of its own.

const (
	allowanceParameter = "&allowance="
	needsRoomField     = "needs_room"

	// usualAllowance covers a window of 200,000 tokens of text.
	usualAllowance = 1 << 20
	// anySize is the allowance of a response that has its room.
	anySize = math.MaxInt32
	// largeForwards is how many responses beyond their allowance one tenant fetches at a time. All
	// tenants share the 16 connections that carry such responses from a node.
	largeForwards = 2
	// largeForwardWait is how long further ones wait. No client can hold up those before them, so it is
	// longer than roomWait. Our clients try another node after 10 s.
	largeForwardWait = 6 * time.Second
	// largeForwardTime is what a call gets beyond store.RouteWait if its request or response exceeds usualAllowance.
	// The first window of a chat on a new leader reads each of its files, which may be a gigabyte. A retry would
	// only add its own reads, so this is long. A call that may be repeated leaves a dead or deposed leader at once.
	largeForwardTime = 2 * time.Minute
)

// readsMessages reports whether op writes nothing, and may have a large response.
func (op *operation) readsMessages() bool {
	return op.method == fasthttp.MethodGet || op.beginsTurn() || op.route == routePreview
}

// hasAllowance reports whether a forwarded request for op, which may be nil, carries one.
func (op *operation) hasAllowance() bool {
	return op != nil && (op.readsMessages() || op.route == routeAppendWindow)
}

// forwardWithRoom is forward for a response that needs the caller's room.
func (s *Server) forwardWithRoom(ctx *fasthttp.RequestCtx, w *work, op *operation, group uint32, deadline time.Time) error {
	if len(ctx.Request.Body()) > usualAllowance {
		deadline = deadline.Add(largeForwardTime)
	}
	if !op.hasAllowance() {
		return s.forward(ctx, w, op, group, 0, deadline)
	}
	err := s.forward(ctx, w, op, group, s.allowanceFor(w, len(ctx.Request.Body())), deadline)
	size := neededRoom(err)
	if size == 0 {
		return err
	}
	ctx.Response.Header.Del(fasthttp.HeaderRetryAfter)
	if err := s.takeRoom(w, size, s.roomWait); err != nil {
		return err
	}
	// Its time begins after the caller's wait for its own requests, which is no fault of the leader.
	fetch := func() { err = s.forward(ctx, w, op, group, anySize, time.Now().Add(store.RouteWait+largeForwardTime)) }
	if !s.largeForwards.Do(callerOf(&w.who), largeForwardWait, fetch) {
		return errNoRoom
	}
	return err
}

// allowanceFor returns the allowance of a first call with a body of this size.
func (s *Server) allowanceFor(w *work, body int) int {
	// A window may repeat the request, which should not travel twice for that.
	allowance := usualAllowance + body
	switch {
	case w.finishing:
		return anySize
	case s.room.Has(callerOf(&w.who), allowance):
		return allowance
	}
	return retainBody
}

// appendAllowance ends a query with an allowance.
func appendAllowance(query []byte, allowance int) []byte {
	return strconv.AppendInt(append(query, allowanceParameter...), int64(allowance), 10)
}

// cutAllowance undoes appendAllowance. The allowance is 0 if the target has none.
func cutAllowance(target []byte) (rest []byte, allowance int) {
	beforeDigits := bytes.TrimRight(target, "0123456789")
	rest, found := bytes.CutSuffix(beforeDigits, []byte(allowanceParameter))
	if !found {
		return target, 0
	}
	allowance, err := fasthttp.ParseUint(target[len(beforeDigits):])
	if err != nil {
		return target, 0
	}
	return rest, allowance
}

// errNeedsRoom returns the leader's response in place of one of size bytes.
func errNeedsRoom(size int) error {
	e := *errNoRoom
	e.Details = []store.Detail{{Name: needsRoomField, Value: size}}
	return &e
}

// neededRoom returns the size in an errNeedsRoom of this node or the leader, and otherwise 0.
func neededRoom(err error) int {
	if err == nil || err == store.ErrNotLeader || statusOf(err) != fasthttp.StatusServiceUnavailable {
		return 0
	}
	return int(jsonscan.ParseFields(appendError(nil, err)).Number(needsRoomField))
}
