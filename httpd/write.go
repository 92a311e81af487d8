package httpd

import (
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/window"
	"github.com/valyala/fasthttp"
)

// do carries the command in r through the log, and returns whether that succeeded. If not, it has
// answered the error, or has set w.notLeader.
func (s *Server) do(ctx *fasthttp.RequestCtx, w *work, r *shard.Request) bool {
	s.submit(w, r)
	return s.outcome(ctx, w, r)
}

// outcome answers the request with an error if the command in r failed, and returns whether it
// succeeded. A node that does not lead the shard answers nothing: outcome sets w.notLeader, and the
// request can go to another node.
func (s *Server) outcome(ctx *fasthttp.RequestCtx, w *work, r *shard.Request) bool {
	switch r.Result.Code {
	case state.CodeOK:
		return true
	case state.CodeNotLeader:
		w.notLeader = true
	case state.CodeShuttingDown:
		w.notLeader = w.forwarded // nothing was written, and another node leads, or soon will
		writeOutcome(ctx, w.honest(r.Result.Code))
	case state.CodeConflict:
		switch r.Result.Conflict {
		case state.ConflictVersion:
			writeConflict(ctx, "version", r.Result.IfVersion, r.Result.CurrentVersion)
		case state.ConflictMetadata:
			writeConflict(ctx, "metadata_version", r.Result.IfVersion, r.Result.CurrentVersion)
		case state.ConflictExists:
			writeError(ctx, errContextExists, "a context with this id already exists and was not changed; PUT without If-None-Match updates it")
		default:
			writeSummaryConflict(ctx, w, &r.Result)
		}
	case state.CodeSeqConflict:
		if w.route == routeSummaries {
			writeBeyondEnd(ctx, w.parser.ThroughSeq(), &r.Result)
			break
		}
		writeSeqConflict(ctx, w.parser.FirstSeq(), &r.Result)
	default:
		writeOutcome(ctx, w.honest(r.Result.Code))
	}
	return false
}

// serveCompact answers POST /v1/contexts/{id}/compact.
func (s *Server) serveCompact(ctx *fasthttp.RequestCtx, w *work) {
	body, ok := s.body(ctx)
	if !ok {
		return
	}
	if !s.intake(ctx, w) {
		return
	}
	if err := w.parser.ParseCompact(body); err != nil {
		writeBodyError(ctx, err)
		return
	}
	var key []byte
	if w.rules >= state.RulesUnits { // by older rules the keys of appends would be among them
		key = ctx.Request.Header.PeekBytes(headerIdempotencyKey)
	}
	if len(key) == 0 {
		key = nil
	}
	var tools []state.Message
	if w.rules >= state.RulesTally && w.parser.Len() > 0 {
		if !s.read(ctx, w) {
			return
		}
		if window.MayHaveToolChanges(&w.view) {
			tools = window.CompactedToolChanges(&w.view, parsedMessages(w))
		}
	}
	s.rewrite(ctx, w, body, key, state.BeginCompact, tools, nil)
}

// servePut answers PUT /v1/contexts/{id}.
func (s *Server) servePut(ctx *fasthttp.RequestCtx, w *work) {
	if put := (state.Put{ID: w.id}); s.putDate(ctx, w, &put) {
		s.put(ctx, w, put)
	}
}

// put carries out put with the settings in the body.
func (s *Server) put(ctx *fasthttp.RequestCtx, w *work, put state.Put) {
	body, ok := s.body(ctx)
	if !ok {
		return
	}
	withIncarnation, ok := queryFlag(ctx, incarnationParameter)
	if !ok {
		return
	}
	r := s.submitPut(ctx, w, body, put)
	if r == nil {
		return
	}
	if s.outcome(ctx, w, r) {
		status := fasthttp.StatusOK
		if r.Result.Created {
			status = fasthttp.StatusCreated
		}
		dst := r.Result.View.AppendContext(beginBody(ctx, status))
		if withIncarnation {
			dst = append(appendIncarnation(dst[:len(dst)-1], &r.Result.View), '}')
		}
		endBody(ctx, dst)
	}
	shard.ReleaseRequest(r)
}

// submitPut parses settings into put and commits it. The caller checks the result and releases the
// request. If it is nil, the error is written or w.notLeader is set.
func (s *Server) submitPut(ctx *fasthttp.RequestCtx, w *work, body []byte, put state.Put) *shard.Request {
	if err := w.parser.ParsePut(body, &put); err != nil {
		writeBodyError(ctx, err)
		return nil
	}
	if put.CreateOnly || put.HasIfMetadata || put.HasEstimator || put.HasTTL || put.HasPolicy && put.Policy.Strategy == state.Budget {
		const newer = `a condition, "token_estimator", "ttl_seconds" or the policy "budget"`
		if !s.intake(ctx, w) || !s.follows(ctx, w, state.RulesUnits, newer) {
			return nil
		}
	}
	if put.MergeMetadata != nil && (!s.intake(ctx, w) || !s.follows(ctx, w, state.RulesKeep, `"merge_metadata"`)) {
		return nil
	}
	const retention = `the policy "summarize", "keep_first", "max_tool_result_tokens" or "keep_tool_results"`
	if p := &put.Policy; (p.Summarize || p.First > 0 || p.Reduces()) && (!s.intake(ctx, w) || !s.follows(ctx, w, state.RulesKeep, retention)) {
		return nil
	}
	if put.TTLSeconds > 0 && s.cfg.Archive != nil && !s.cfg.PurgeArchive {
		writeError(ctx, errPurgeRefused, `"ttl_seconds" would end with a purge, but `+archivedMessage)
		return nil
	}
	if put.TTLSeconds > 0 && s.cfg.Archive != nil && !s.follows(ctx, w, s.cfg.PurgeRules, `"ttl_seconds" with an archive in S3`) {
		return nil
	}
	r := shard.AcquireRequest()
	var ok bool
	if r.Cmd, ok = s.withDefaults(ctx, w, state.EncodePut(r.Cmd[:0], &put)); !ok {
		shard.ReleaseRequest(r)
		return nil
	}
	s.submit(w, r)
	return r
}

// serveDelete answers DELETE /v1/contexts/{id}.
func (s *Server) serveDelete(ctx *fasthttp.RequestCtx, w *work) {
	r := shard.AcquireRequest()
	r.Cmd = state.EncodeDelete(r.Cmd[:0], w.id)
	if s.do(ctx, w, r) {
		ctx.Response.SetStatusCode(fasthttp.StatusNoContent)
	}
	shard.ReleaseRequest(r)
}

// servePatchMetadata answers PATCH /v1/contexts/{id}/metadata.
func (s *Server) servePatchMetadata(ctx *fasthttp.RequestCtx, w *work) {
	body, ok := s.body(ctx)
	if !ok {
		return
	}
	patch, err := w.parser.ParsePatch(body)
	if err != nil {
		writeBodyError(ctx, err)
		return
	}
	if patch.HasIfMetadata && (!s.intake(ctx, w) || !s.follows(ctx, w, state.RulesUnits, `"if_metadata_version"`)) {
		return
	}
	r := shard.AcquireRequest()
	if patch.HasIfMetadata {
		r.Cmd = state.EncodeGuardedPatch(r.Cmd[:0], w.id, patch.Metadata, patch.IfMetadata)
	} else {
		r.Cmd = state.EncodePatchMetadata(r.Cmd[:0], w.id, patch.Metadata)
	}
	if s.do(ctx, w, r) {
		endBody(ctx, r.Result.View.AppendContext(beginBody(ctx, fasthttp.StatusOK)))
	}
	shard.ReleaseRequest(r)
}
