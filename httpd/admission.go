package httpd

import (
	"cmp"
	"fmt"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/store"
)

// Request bodies, windows and responses share one quota.Room. Each is charged to its caller for as
// long as it is in memory, so a caller that waits slows only itself.
//
//	what                  is admitted              until
//	a body                before it is read        its handler drops it
//	its copy in a write   always                   the write ends
//	messages              before they are loaded   they are sent to the client or the model
//	a list or search      before it is rendered    it is sent
//	the result of work    always                   it is sent
//
// Up to retainBody bytes are free, because the number of connections bounds them. A model call pays
// for a body of any size: its reply cannot be rejected, so it must not begin without room.

// roomWait is how long a request waits for room. A turn may hold its lock meanwhile, so it is well
// below turn.Lease.
const roomWait = 2 * time.Second

// forwardedRoomWait takes its place for a forwarded request without an allowance, which must have the
// response within store.RouteWait. Otherwise its client would be told that the shard has no leader.
const forwardedRoomWait = store.RouteWait / 5

var errNoRoom = store.ErrOverloaded.New("this caller's large requests and unread responses fill its share of the node's memory, " +
	"and nothing was done; retry with backoff, or send fewer at a time")

// errExceedsMemory returns the error for a response that would get the node killed, however long it waits.
func errExceedsMemory(size int, largest int64) error {
	return store.ErrTooLarge.New(fmt.Sprintf("the response would have %d bytes, and this node has memory for %d; "+
		"request fewer messages or tokens, or give the node more memory", size, largest))
}

// callerOf returns the account of a principal. A prefix is a tenant, and so are the tokens without
// one: any number of browsers leave room for the backend.
func callerOf(who *access.Principal) quota.Caller {
	grant := cmp.Or(who.Grant, who.OnBehalfOf)
	if grant == nil {
		return quota.Caller{Tenant: who.Prefix, Name: who.Name}
	}
	// No context id has a slash, and no key's name a space.
	return quota.Caller{Tenant: cmp.Or(grant.Prefix, "/tokens"), Name: "token " + grant.Holder()}
}

// callCost returns the room for a model call that holds size bytes. It includes the copy that storing
// them makes: many replies can end together, and none can be rejected then. What a history has beyond
// one write is stored already.
func callCost(size int) int { return size + min(size, DefaultMaxBodyBytes) }

// responseShare returns the share that holds the response to a request.
func (s *Server) responseShare(w *work) *quota.Share {
	if w.share.Size() == 0 {
		w.share = s.room.Share(callerOf(&w.who))
	}
	return &w.share
}

// admit takes room for a response of size bytes, and charges a read to the caller's rate limit.
// timeout is 0 for a response that is in memory already, where it would wait without being counted.
func (s *Server) admit(w *work, size int, timeout time.Duration) error {
	if err := s.takeRoom(w, size, timeout); err != nil {
		return err
	}
	// Only reads are charged in advance: a write has already happened.
	if size > retainBody && w.operation.method == fasthttp.MethodGet {
		return s.reserveResponse(w, size)
	}
	return nil
}

// takeRoom is admit without the rate limit. A response is admitted once, and later calls only
// correct its size.
func (s *Server) takeRoom(w *work, size int, timeout time.Duration) error {
	if size <= retainBody {
		return nil
	}
	if largest := s.cfg.Memory.LargestResponse(); largest > 0 && int64(size) > largest && !w.finishing {
		return errExceedsMemory(size, largest)
	}
	if w.forwarded {
		timeout = store.TimeFor(min(timeout, forwardedRoomWait), w.Deadline)
	}
	share, admitted := s.responseShare(w), true
	admittedElsewhere := w.allowance > 0 && w.operation.hasAllowance()
	cost := w.roomFor(size)
	switch {
	case share.Size() > 0 || w.finishing:
		share.Set(cost)
	case admittedElsewhere && size > w.allowance:
		return errNeedsRoom(size)
	case admittedElsewhere:
		share.Set(cost)
	case w.operation.method == fasthttp.MethodGet:
		admitted = share.Admit(cost, timeout)
	default: // its body may hold room too
		admitted = share.Extend(cost, timeout)
	}
	if !admitted {
		return errNoRoom
	}
	return nil
}

// roomFor returns the room that a response of size bytes needs while it is made.
func (w *work) roomFor(size int) int {
	if w.rewrites {
		return 2 * size
	}
	return size
}

// responseRoom is the store.Room of a request.
type responseRoom struct {
	server *Server
	work   *work
}

// Reserve implements store.Room.
func (r *responseRoom) Reserve(size int) error {
	s, w := r.server, r.work
	if w.onlySmall && size > store.FreeLoad {
		return errNotSmall
	}
	if w.roomFor(size) > w.share.Size() {
		w.share.Release() // requests that kept their room would wait for each other
	}
	return s.takeRoom(w, size, s.roomWait)
}

// Cover implements store.LoadRoom. What a request only looks at is no reason to reject it for good.
func (r *responseRoom) Cover(size int) error {
	if largest := r.server.cfg.Memory.LargestResponse(); largest > 0 {
		size = min(size, int(largest))
	}
	if r.work.roomFor(size) <= r.work.share.Size() {
		return nil
	}
	return r.Reserve(size)
}

// admitPlanned is admit for a response that r has planned.
func (s *Server) admitPlanned(w *work, r *store.Reader, size int) error {
	if err := r.Reserve(size); err != nil {
		return err
	}
	return s.reserveResponse(w, size)
}

// beginPage plans the page of a walk, admits it, and returns an empty response that has room for it.
func (s *Server) beginPage(ctx *fasthttp.RequestCtx, w *work, r *store.Reader, walk store.Walk) (page store.Page, dst []byte, err error) {
	page, err = r.Plan(walk)
	if err == nil {
		err = s.admitPlanned(w, r, page.Size)
	}
	if err != nil {
		return page, nil, err
	}
	size := page.Size
	if size > retainBody && !w.forwarded && hasFlag(ctx, "blocks") {
		size = sizeWithBlocks(size)
	}
	return page, room(beginBody(ctx, fasthttp.StatusOK), size), nil
}

// holdResponse returns a share with the real size of the response in ctx, admitted or not. The
// caller releases it once the response is read. Paths that need no credential take no room.
func (s *Server) holdResponse(ctx *fasthttp.RequestCtx, w *work) quota.Share {
	size := len(ctx.Response.Body())
	if size > retainBody && w.entered {
		s.responseShare(w).Set(size)
	} else {
		w.share.Release()
	}
	return w.share.Move()
}
