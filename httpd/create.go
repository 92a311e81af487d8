package httpd

import (
	"bytes"
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/utf"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

// PUT /v1/contexts/{id} with If-None-Match: * creates a context and never changes one. Older
// servers ignore the header, and would overwrite the configuration of a context that exists. So
// the operation has a route of its own, POST /v1/contexts/{id}/create, which they do not know. A
// client that may meet them uses that route, and so do nodes among each other.
//
// The guard if_metadata_version needs none: a client learns a metadata_version only once all nodes
// of the cluster know the guard. guardHolds is for clients that make one up.

var headerIfNoneMatch = []byte("If-None-Match")

// createsOnly says whether the request is a PUT that must not change a context.
func createsOnly(ctx *fasthttp.RequestCtx, w *work) bool {
	return w.route == routeContext && ctx.IsPut() && expectsNone(ctx)
}

// expectsNone reports whether the request has If-None-Match: *. Some HTTP clients put the star in
// quotes, as they do with ETags.
func expectsNone(ctx *fasthttp.RequestCtx) bool {
	return string(bytes.Trim(ctx.Request.Header.PeekBytes(headerIfNoneMatch), " \t\"")) == "*"
}

// toCreate turns the request into one of the route for it.
func toCreate(ctx *fasthttp.RequestCtx, w *work) {
	w.keepID()
	path, query := target(ctx)
	uri := append(append([]byte(nil), path...), "/create?"...)
	ctx.Request.SetRequestURIBytes(append(uri, query...))
	ctx.Request.Header.SetMethod(fasthttp.MethodPost)
	w.route = routeCreate
	_, w.operation, _ = coreRoutes.find(ctx.Method(), []byte(routeCreate))
}

// serveCreate answers POST /v1/contexts/{id}/create.
func (s *Server) serveCreate(ctx *fasthttp.RequestCtx, w *work) error {
	return putSettings(ctx, w, state.Put{CreateOnly: true})
}

// guardHolds returns an error unless the request may go to any leader: an older one would ignore
// if_metadata_version, and overwrite.
func (s *Server) guardHolds(ctx *fasthttp.RequestCtx, w *work) error {
	text := utf.CutMark(ctx.Request.Body())
	if w.Parser.MergesMetadata(text) {
		if err := s.store.RequireOfAll(state.RulesKeep, `"merge_metadata"`); err != nil {
			return err
		}
	}
	if s.router == nil || !w.Parser.HasMetadataGuard(text) {
		return nil
	}
	switch now, err := s.describe(w.ID, core.Plain); {
	case errors.Is(err, client.ErrNotFound), err == nil && now.HasMetadataVersion:
		return nil // there is nothing to overwrite, or nobody who would
	case err == nil:
		return store.NeedsUpgrade(`"if_metadata_version"`)
	}
	return store.Outcome(state.CodeUnavailable)
}
