package httpd

import (
	"cmp"
	"strconv"

	"github.com/fastpaca/context-store/httpd/body"
	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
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
	if w.view = r.Result.View; s.selectClaimed(ctx, w, rendering.Format != "") {
		s.endLarge(ctx, w, appendClaim(beginBody(ctx, fasthttp.StatusOK), &r.Result, &w.window, rendering.Format))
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
	history := past{s: s, ctx: ctx, w: w}
	through, ok := w.view.PlanClaim(history.message, cmp.Or(limit, config.TokenBudget), &w.window)
	r.Cmd = state.EncodePlannedClaim(r.Cmd[:0], w.id, ttlMs, through, w.view.Version)
	return ok
}

// selectClaimed fills w.window with the messages of the claim in w.view. If it returns false the
// error is written.
func (s *Server) selectClaimed(ctx *fasthttp.RequestCtx, w *work, forProvider bool) bool {
	history, claim := past{s: s, ctx: ctx, w: w}, w.view.Ext.Claim
	if claim.Planned {
		return w.view.ClaimedWindow(history.message, forProvider, &w.window)
	}
	return w.view.WindowThrough(history.message, claim.Through, &w.window)
}

// appendClaim appends the response to a claim.
func appendClaim(dst []byte, result *state.Result, window *state.Window, format string) []byte {
	dst = strconv.AppendUint(append(dst, `{"claim_id":"`...), result.Claim, 10)
	dst = appendMoment(append(dst, `","expires_at":"`...), result.UntilMs)
	dst = strconv.AppendUint(append(dst, `","through_seq":`...), result.Through, 10)
	dst = append(appendVersion(append(dst, ','), result), ',')
	if format == "" {
		dst = append(window.AppendMessages(append(dst, `"messages":[`...)), ']')
	} else {
		// A request for a summary has another system prompt, which invalidates all signed
		// thinking. The context's cache of rendered messages is left to its window.
		o := message.Options{Format: format}
		o.StaleThinking.To = window.Messages
		r := renderers.Get().(*message.Renderer)
		window.Each(r.Add)
		var err error
		if dst, _, err = r.Append(dst, o, nil); err != nil {
			panic(err) // the format was checked, and only JSON is stored
		}
		renderers.Put(r)
	}
	return append(strconv.AppendUint(append(dst, `,"used_tokens":`...), window.Used, 10), '}')
}
