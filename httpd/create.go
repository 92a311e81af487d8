package httpd

import (
	"bytes"
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/utf"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
)

// PUT /v1/contexts/{id} with If-None-Match: * creates a context and never changes one. Older
// servers ignore the header, and would overwrite the configuration of a context that exists. So
// the operation has a route of its own, POST /v1/contexts/{id}/create, which they do not know. A
// client that may meet them uses that route, and so do nodes among each other.
//
// The guard if_metadata_version needs none: a client learns a metadata_version only once all nodes
// of the cluster know the guard. guardHolds is for clients that make one up.

var headerIfNoneMatch = []byte("If-None-Match")

// createsOnly says whether the request is a PUT that must not change a context. Some HTTP clients
// put the star in quotes, as they do with ETags.
func createsOnly(ctx *fasthttp.RequestCtx, w *work) bool {
	return w.route == routeContext && ctx.IsPut() &&
		string(bytes.Trim(ctx.Request.Header.PeekBytes(headerIfNoneMatch), " \t\"")) == "*"
}

// toCreate turns the request into one of the route for it.
func toCreate(ctx *fasthttp.RequestCtx, w *work) {
	w.id = w.decoded[:copy(w.decoded[:], w.id)] // it may be a part of the target
	path, query := target(ctx)
	uri := append(append([]byte(nil), path...), "/create?"...)
	ctx.Request.SetRequestURIBytes(append(uri, query...))
	ctx.Request.Header.SetMethod(fasthttp.MethodPost)
	w.route = routeCreate
	_, w.op, _ = coreRoutes.find(ctx.Method(), []byte(routeCreate))
}

// serveCreate answers POST /v1/contexts/{id}/create.
func (s *Server) serveCreate(ctx *fasthttp.RequestCtx, w *work) {
	s.put(ctx, w, state.Put{ID: w.id, CreateOnly: true})
}

// guardHolds reports whether the request may go to any leader: an older one would ignore
// if_metadata_version, and overwrite. If not, guardHolds has answered the error.
func (s *Server) guardHolds(ctx *fasthttp.RequestCtx, w *work) bool {
	if w.parser.MergesMetadata(utf.CutMark(ctx.Request.Body())) && !s.allFollow(ctx, state.RulesKeep, `"merge_metadata"`) {
		return false
	}
	if s.router == nil || !w.parser.HasMetadataGuard(utf.CutMark(ctx.Request.Body())) {
		return true
	}
	switch now, err := s.describe(w.id, false); {
	case errors.Is(err, client.ErrNotFound) || now.MetadataVersion != nil:
		// There is nothing to overwrite, or nobody who would.
		return true
	case err == nil:
		writeNeedsUpgrade(ctx, `"if_metadata_version"`)
	default:
		writeOutcome(ctx, state.CodeUnavailable)
	}
	return false
}

// createFor makes the context of an edit with create=true, if there is none and the edit will go
// through on an empty one. text is the body, which may bring settings. If ok is false the request
// is answered, or goes to another node.
//
// Both are not one step: after a crash in between there is an empty context, which the repeated
// request fills.
func (s *Server) createFor(ctx *fasthttp.RequestCtx, w *work, b *body.Edit, text []byte) (ok bool) {
	if !w.creates {
		return true
	}
	if _, code := s.store.Context(w.id); code != state.CodeNotFound {
		return true
	}
	if s.store.Read(w.id, &w.view) != state.CodeNotFound {
		return true // whatever it is, the edit will find it, too
	}
	switch {
	case b.HasIfVersion && b.IfVersion > 0:
		writeConflict(ctx, "version", b.IfVersion, 0)
		return false
	case b.From != nil:
		writeNoMessage(ctx, string(b.From), 0)
		return false
	case b.FromSeq > 1:
		writeSeqBeyondEnd(ctx, "from_seq", b.FromSeq, &state.Result{}, "specify an existing message")
		return false
	}
	settings := w.parser.Settings(utf.CutMark(text))
	if settings == nil {
		settings = []byte("{}")
	}
	return s.createWith(ctx, w, settings)
}

// createWith creates the context w.id with these settings, unless it exists. It runs on the leader.
// If ok is false the error is written, or the request goes to another node.
func (s *Server) createWith(ctx *fasthttp.RequestCtx, w *work, settings []byte) (ok bool) {
	// w.parser holds the messages of the request, so the settings need a parser of their own.
	other := s.work.Get().(*work)
	other.id, other.forwarded, other.unsure = w.id, w.forwarded, w.unsure
	r := s.submitPut(ctx, other, settings, state.Put{ID: w.id, CreateOnly: true})
	if r != nil {
		// A concurrent request may have created the context first.
		ok = r.Result.Code == state.CodeConflict && r.Result.Conflict == state.ConflictExists || s.outcome(ctx, other, r)
		shard.ReleaseRequest(r)
	}
	w.notLeader = w.notLeader || other.notLeader
	other.release()
	s.work.Put(other)
	return ok
}
