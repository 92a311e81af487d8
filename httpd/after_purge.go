package httpd

import (
	"github.com/fastpaca/context-store/internal/feature"
	"github.com/valyala/fasthttp"
)

// afterPurge calls Config.AfterPurge if ctx has the receipt of a client's purge.
func (s *Server) afterPurge(ctx *fasthttp.RequestCtx, w *work) {
	if ctx.Response.StatusCode() != fasthttp.StatusAccepted || s.cfg.AfterPurge == nil || w.forwarded || w.local {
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
