package httpd

import (
	"encoding/json"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/utf"
	"github.com/fastpaca/context-store/store/body"
)

// placeWithCopies is place for a client's request that Config.Copies may have to follow.
func (s *Server) placeWithCopies(ctx *fasthttp.RequestCtx, w *work) {
	// The other in-process calls are the server's own steps, such as those of a fork.
	byClient := !w.forwarded && (!w.local || w.byFeature)
	if s.cfg.Copies == nil || w.op.change == 0 || !byClient {
		s.place(ctx, w)
		return
	}
	change, ok := s.readChange(ctx, w)
	if !ok {
		return
	}
	if change.Kind == 0 {
		s.place(ctx, w)
		return
	}
	finish, err := s.cfg.Copies.Begin(change)
	if err != nil {
		s.writeClientError(ctx, w, err)
		return
	}
	s.place(ctx, w)
	if finish == nil || !needsFinish(change.Kind, ctx.Response.StatusCode()) {
		return
	}
	if err := finish(); err != nil {
		s.writeClientError(ctx, w, err)
	}
}

// needsFinish reports whether the copies have to follow a request that has got this status.
func needsFinish(kind feature.ChangeKind, status int) bool {
	if kind == feature.ChangeSettings {
		// A new context has no copies. A conflict may be the retry of a change that has
		// reached only the context itself.
		return status == fasthttp.StatusOK || status == fasthttp.StatusConflict
	}
	// A missing context may have expired before its copies.
	return status < fasthttp.StatusMultipleChoices || status == fasthttp.StatusNotFound
}

// readChange describes a request. Its kind is 0 if it is for the context alone, or if its handler
// will reject it. If ok is false the error is written.
func (s *Server) readChange(ctx *fasthttp.RequestCtx, w *work) (c feature.Change, ok bool) {
	c = feature.Change{Kind: w.op.change, Context: string(w.id), Prefix: w.who.Prefix, IfIncarnation: string(turnGuard(ctx, w))}
	switch c.Kind {
	case feature.ChangeSettings:
		// Applications send a PUT before each turn. It must not wait for a search of all shards.
		if !maySetSharedSettings(ctx.Request.Body()) {
			c.Kind = 0
		}
	case feature.DeleteContext:
		// An import deletes each context by itself, while it may still write the others.
		imports, ok := queryFlag(ctx, "import")
		if imports {
			c.Kind = 0
		}
		return c, ok
	case feature.PurgeContext, feature.PurgeSummary, feature.PurgeMessage:
		guard, ok := readPurge(ctx, w)
		if !ok {
			return c, false
		}
		if guard.given {
			c.IfVersion = &guard.version
		}
	case feature.DeleteMessage:
		version, given, ok := queryOptional(ctx, "if_version", 0, body.MaxInteger)
		if !ok {
			return c, false
		}
		if given {
			c.IfVersion = new(uint64(version))
		}
	}
	switch w.route {
	case routeMessage, routePurgeMessage:
		id, ok := messageID(ctx)
		c.MessageID = string(id)
		return c, ok
	case routeMessages, routePurgeSeq:
		seq, given, ok := queryOptional(ctx, "seq", 1, body.MaxInteger)
		c.Seq = uint64(seq)
		if !given {
			c.Kind = 0
		}
		return c, ok
	}
	return c, true
}

// maySetSharedSettings reports whether the body of a PUT or PATCH has the metadata or the TTL,
// which are the settings that copies share. A body that is no JSON object has neither.
func maySetSharedSettings(text []byte) bool {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(utf.CutMark(text), &fields)
	return fields["metadata"] != nil || fields["merge_metadata"] != nil || fields["ttl_seconds"] != nil
}
