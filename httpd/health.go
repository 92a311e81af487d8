package httpd

import (
	"encoding/json"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/shard"
)

// serveHealthLive answers GET /health/live: the process runs and answers. It looks at nothing else, so that an
// orchestrator does not restart a node for what a restart cannot mend.
func (s *Server) serveHealthLive(ctx *fasthttp.RequestCtx, _ *work) error {
	return respond(ctx, append(beginBody(ctx, fasthttp.StatusOK), `{"status":"ok"}`...))
}

// partialStore is a Store that can be ready without serving every shard.
type partialStore interface {
	UnavailableShards() int
	Faults() []shard.Fault
}

// serveHealthReady answers GET /health/ready: 200 while the node can serve most shards; 503 with a reason while it
// starts, while its disk hangs, and from the moment it begins to shut down, so that a load balancer turns away
// before the listener closes.
func (s *Server) serveHealthReady(ctx *fasthttp.RequestCtx, _ *work) error {
	status, reason := "", ""
	if ok, why := s.node.Ready(); !ok {
		status, reason = "starting", why
	}
	if s.stopping() {
		status, reason = "stopping", "shutdown"
	}
	if status == "" {
		dst := append(beginBody(ctx, fasthttp.StatusOK), `{"status":"ok"`...)
		if store, ok := s.node.(partialStore); ok {
			if n := store.UnavailableShards(); n > 0 {
				dst = strconv.AppendInt(append(dst, `,"unavailable_shards":`...), int64(n), 10)
			}
		}
		return respond(ctx, append(s.appendFaults(dst, ctx), '}'))
	}
	dst := beginBody(ctx, fasthttp.StatusServiceUnavailable)
	ctx.Response.Header.Set("Retry-After", "1")
	dst = append(dst, `{"status":"`...)
	dst = append(dst, status...)
	dst = append(dst, `","reason":`...)
	dst = jsonscan.AppendQuoted(dst, reason)
	return respond(ctx, append(s.appendFaults(dst, ctx), '}'))
}

// appendFaults appends the field "faults", if there are any. The probe needs no credential, so only
// a caller who can read the whole store gets to see context ids and stacks.
func (s *Server) appendFaults(dst []byte, ctx *fasthttp.RequestCtx) []byte {
	store, ok := s.node.(partialStore)
	if !ok {
		return dst
	}
	faults := store.Faults()
	if len(faults) == 0 {
		return dst
	}
	if !s.readsWholeStore(ctx) {
		for i := range faults {
			f := &faults[i]
			f.Context, f.Reason, f.Stack = "", "", ""
		}
	}
	list, _ := json.Marshal(faults) // strings and numbers
	return append(append(dst, `,"faults":`...), list...)
}
