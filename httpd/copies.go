package httpd

import (
	"cmp"
	"encoding/json"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/internal/utf"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/store/turn"
)

// withCopies calls serve for a request that Config.Copies may have to follow.
func (s *Server) withCopies(ctx *fasthttp.RequestCtx, w *work, serve func() error) error {
	// The other in-process calls are the server's own steps, such as those of a fork.
	byClient := !w.local || w.byFeature
	if s.cfg.Copies == nil || w.operation.change == 0 || !byClient {
		return serve()
	}
	var finish func() error
	change, err := readChange(ctx, w)
	if err == nil && change.Kind != 0 {
		change.IsMarked = s.isMarked
		finish, err = s.copiesFor(w).Begin(change)
	}
	if err != nil {
		return err
	}
	err = serve()
	status := ctx.Response.StatusCode()
	if err != nil {
		status = statusOf(err)
	}
	if finish != nil && needsFinish(change.Kind, status) {
		return cmp.Or(finish(), err)
	}
	return err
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
// will reject it.
func readChange(ctx *fasthttp.RequestCtx, w *work) (c feature.Change, err error) {
	c = feature.Change{Kind: w.operation.change, Context: string(w.ID), Prefix: w.who.Prefix}
	c.IfIncarnation = cmp.Or(w.tie.incarnation, string(guardIn(ctx, w, turn.GuardParameter)))
	p := paramsOf(ctx)
	var ifMetadata body.MetadataGuard
	switch c.Kind {
	case feature.ChangeSettings:
		// Applications send a PUT before each turn. It must not wait for a search of all shards.
		if !maySetSharedSettings(ctx.Request.Body()) {
			c.Kind = 0
		}
	case feature.DeleteContext:
		// An import deletes each context by itself, while it may still write the others.
		if p.flag("import") {
			c.Kind = 0
		}
	case feature.PurgeContext, feature.PurgeSummary, feature.PurgeMessage:
		guard, err := readPurge(ctx, w)
		if err != nil {
			return c, err
		}
		c.IfVersion, ifMetadata = guard.IfVersion, guard.IfMetadata
		if guard.OfImport { // the forks of its conversation have been imported in full
			c.Kind = 0
		}
	case feature.DeleteMessage:
		c.IfVersion, ifMetadata = p.ifVersion(), p.ifMetadata()
	}
	if ifMetadata.IsSet {
		c.IfMetadataVersion = &ifMetadata.Version
	}
	switch w.route {
	case routeMessage, routePurgeMessage:
		c.MessageID, err = messageID(ctx)
	case routeMessages, routePurgeSeq:
		if c.Seq, _ = p.optional("seq", 1); c.Seq == 0 {
			c.Kind = 0
		}
	}
	return c, cmp.Or(p.err, err)
}

// maySetSharedSettings reports whether the body of a PUT or PATCH has the metadata or the TTL,
// which are the settings that copies share. A body that is no JSON object has neither.
func maySetSharedSettings(text []byte) bool {
	var fields map[string]json.RawMessage
	_ = json.Unmarshal(utf.CutMark(text), &fields)
	return fields["metadata"] != nil || fields["merge_metadata"] != nil || fields["ttl_seconds"] != nil
}

// routeMoves is one of the internalRoutes.
const routeMoves = routeContext + core.MovesPath

// serveMoves serves the seqs that a message has had, and the one that it has in the live view.
func (s *Server) serveMoves(ctx *fasthttp.RequestCtx, w *work) error {
	seq, err := requiredSeq(ctx, "which message to follow")
	if err != nil {
		return err
	}
	f, err := w.OpenFinder()
	if err != nil {
		return err
	}
	defer f.Close()
	seqs, err := f.Copies(seq)
	if err != nil {
		return err
	}
	live, err := f.LiveCopy(seq)
	if err != nil {
		return err
	}
	return respond(ctx, append(beginBody(ctx, fasthttp.StatusOK), jsonscan.Marshal(core.Moves{Seqs: seqs, Live: live})...))
}
