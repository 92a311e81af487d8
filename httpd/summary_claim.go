package httpd

import (
	"cmp"
	"strconv"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/store/body"
	"github.com/fastpaca/context-store/window"
)

const claimParameters = `a claim with "budget_tokens" or "format"`

// claimHolds rejects the parameters of a claim while an older leader might ignore them.
func (s *Server) claimHolds(ctx *fasthttp.RequestCtx, _ *work) bool {
	args := ctx.QueryArgs()
	return !args.Has("budget_tokens") && !args.Has("format") || s.allFollow(ctx, state.RulesKeep, claimParameters)
}

// serveClaim serves POST /v1/contexts/{id}/summaries/claim.
func (s *Server) serveClaim(ctx *fasthttp.RequestCtx, w *work) {
	text, ok := s.body(ctx)
	if !ok {
		return
	}
	ttlMs, renew, err := w.parser.ParseClaim(text)
	if err != nil {
		writeBodyError(ctx, err)
		return
	}
	limit, limited, ok := queryOptional(ctx, "budget_tokens", 1, body.MaxInteger)
	if !ok {
		return
	}
	rendering, ok := queryRendering(ctx)
	if !ok || !s.intake(ctx, w) || !s.follows(ctx, w, state.RulesUnits, "a claim") ||
		limited && !s.follows(ctx, w, state.RulesKeep, claimParameters) {
		return
	}
	r := shard.AcquireRequest()
	defer shard.ReleaseRequest(r)
	r.Cmd = state.EncodeClaim(r.Cmd[:0], w.id, ttlMs, renew)
	if renew == 0 && w.rules >= state.RulesKeep && !s.planClaim(ctx, w, r, ttlMs, uint64(limit)) || !s.do(ctx, w, r) {
		return
	}
	w.view = r.Result.View
	if s.buildWindow(ctx, w, &window.Request{Claim: true, Render: message.Options{Format: rendering.Format}}) {
		s.endLarge(ctx, w, appendClaim(beginBody(ctx, fasthttp.StatusOK), &r.Result, &w.window))
	}
}

// planClaim makes r a planned claim if the request has a token limit, or the context has the policy
// "summarize". If it returns false the error is written.
func (s *Server) planClaim(ctx *fasthttp.RequestCtx, w *work, r *shard.Request, ttlMs, limit uint64) bool {
	if !s.read(ctx, w) {
		return false
	}
	config := w.view.Ext.Config
	if limit == 0 && !config.Policy.Summarize {
		return true
	}
	turnRoom := s.turns.Budgets.Of(w.view.ID())
	through, err := w.window.PlanClaim(&w.view, s.history(ctx, w), cmp.Or(limit, config.TokenBudget), turnRoom)
	r.Cmd = state.EncodePlannedClaim(r.Cmd[:0], w.id, ttlMs, through, w.view.Version)
	return err == nil
}

// appendClaim appends the response to a claim.
func appendClaim(dst []byte, result *state.Result, claimed *window.Window) []byte {
	dst = strconv.AppendUint(append(dst, `{"claim_id":"`...), result.Claim, 10)
	dst = appendMoment(append(dst, `","expires_at":"`...), result.UntilMs)
	dst = strconv.AppendUint(append(dst, `","through_seq":`...), result.Through, 10)
	dst = append(appendVersion(append(dst, ','), result), ',')
	dst = claimed.AppendMessages(dst)
	return append(strconv.AppendUint(append(dst, `,"used_tokens":`...), claimed.Used(), 10), '}')
}
