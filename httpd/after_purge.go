package httpd

import (
	"github.com/fastpaca/context-store/internal/feature"
	"github.com/valyala/fasthttp"
)

// afterPurge calls Config.AfterPurge if ctx has the receipt of a client's purge. The purge of a
// context that does not exist counts too: it may have expired before its copies.
func (s *Server) afterPurge(ctx *fasthttp.RequestCtx, w *work) {
	status := ctx.Response.StatusCode()
	missing := status == fasthttp.StatusNotFound && w.route == routePurge && errorCode(ctx.Response.Body()) == errContextNotFound.code
	if status != fasthttp.StatusAccepted && !missing || s.cfg.AfterPurge == nil || w.forwarded || w.local {
		return
	}
	p := feature.Purge{Context: string(w.id)}
	switch w.route {
	case routePurge, routePurgeIf:
		p.Kind = feature.PurgeContext
	case routePurgeMessage, routePurgeSeq:
		p.Kind = feature.PurgeMessages
	case routeSummaries + purgePath:
		p.Kind = feature.PurgeSummary
	default:
		return
	}
	if err := s.cfg.AfterPurge(p); err != nil {
		s.writeClientError(ctx, w, err)
	}
}
