package httpd

import (
	"bytes"
	"context"
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/feature/family"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store"
)

// routeForkMark is one of the internalRoutes. Package family describes the mark.
const routeForkMark = routeContext + core.ForkMarkPath

// serveForkMark serves the GET.
func (s *Server) serveForkMark(ctx *fasthttp.RequestCtx, w *work) error {
	forks, err := w.Forks()
	if err != nil {
		return err
	}
	return respond(ctx, append(beginBody(ctx, fasthttp.StatusOK), `{"forks":"`+forks+`"}`...))
}

// serveMarkForked serves the PUT.
func (s *Server) serveMarkForked(ctx *fasthttp.RequestCtx, w *work) error {
	if err := w.MarkForked(); err != nil {
		return err
	}
	ctx.Response.SetStatusCode(fasthttp.StatusNoContent)
	return nil
}

// markRoot marks the root before a request that may create a fork. Its id alone makes a context a
// fork, so this covers the gateway, imports and any other client.
func (s *Server) markRoot(ctx *fasthttp.RequestCtx, w *work) error {
	if w.operation.method == fasthttp.MethodGet || !bytes.Contains(w.ID, []byte(feature.ForkInfix)) {
		return nil
	}
	mayCreate := w.route == routeCreate || w.route == routeContext && ctx.IsPut() || hasFlag(ctx, "create")
	if !mayCreate {
		return nil
	}
	return family.MarkRoot(context.Background(), s.self, string(w.ID))
}

// isMarked is feature.Change.IsMarked.
func (s *Server) isMarked(id string) (bool, error) {
	forks, err := s.self.Chat(id).ForkMark(context.Background())
	if errors.Is(err, client.ErrUnavailable) {
		return false, store.Outcome(state.CodeUnavailable) // the error of a write
	}
	return forks == state.ForksMarked, err
}
