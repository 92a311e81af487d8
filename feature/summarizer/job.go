package summarizer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"runtime/debug"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/shard/state"
)

const (
	// claimTTL is how long a context waits after its summarizer has crashed. The claim is renewed
	// three times within it.
	claimTTL = 30 * time.Second
	// callTimeout limits one model call.
	callTimeout = 5 * time.Minute
	// settleTimeout limits the write that ends a job, which a shutdown waits for.
	settleTimeout = 3 * time.Second
	// halvingsMax is how often the input is halved for a model that cannot handle it.
	halvingsMax = 4
)

// heading starts the stored summary, so that the model does not take it for the user's words.
const heading = "Summary of the earlier conversation:\n\n"

// outcome is how a job has ended.
type outcome uint8

const (
	skipped       outcome = iota // there was nothing to do, or another worker does it
	stored                       // the summary is in the window
	discarded                    // the claim ended during the call, or the node stops
	empty                        // the reply has no text
	truncated                    // the reply ended at the token limit
	notShorter                   // the reply would not shrink the window enough
	rejected                     // the provider or the model has rejected this input
	providerError                // the provider has failed, whatever the input
	storeError
)

var outcomeNames = [...]string{
	skipped: "skipped", stored: "stored", discarded: "discarded", empty: "empty", truncated: "truncated",
	notShorter: "not_shorter", rejected: "rejected", providerError: "provider_error", storeError: "store_error",
}

// failure is an error with its outcome.
type failure struct {
	outcome    outcome
	reason     string
	tooLarge   bool // a smaller input may succeed
	retryAfter time.Duration
}

func (f *failure) Error() string { return f.reason }

// job is one attempt to summarize a context.
type job struct {
	*Summarizer
	due    state.Due
	failed failures // including this attempt, once it has failed
	claim  client.Claim

	outcome    outcome
	called     bool // the model was called
	held       bool // the claim is held for the backoff
	retryAfter time.Duration
}

// run makes the attempt, and sets the job's results.
func (j *job) run(ctx context.Context) {
	err := j.summarize(ctx)
	settle, cancel := context.WithTimeout(context.WithoutCancel(ctx), settleTimeout)
	defer cancel()
	f := &failure{outcome: storeError}
	switch {
	case err == nil:
		j.outcome = stored
	case isOvertaken(err) || ctx.Err() != nil:
		if j.outcome = skipped; j.claim.ID != "" {
			j.outcome = discarded
			_ = j.renew(settle, time.Millisecond) // otherwise the claim expires
		}
	default:
		errors.As(err, &f)
		j.outcome, j.retryAfter = f.outcome, f.retryAfter
		if j.failed.all++; f.tooLarge {
			j.failed.tooLarge++
		}
		wait := j.backoff(time.Now())
		j.held = j.claim.ID != "" && j.renew(settle, wait) == nil
		j.cfg.Log(ops.LevelWarn, "summary_failed", "no summary was stored; the window is cut as usual until a retry succeeds",
			"context_id", j.due.ID, "outcome", outcomeNames[j.outcome], "error", err.Error(), "retry_in", wait)
	}
}

// isOvertaken reports whether err says that the job is no longer needed.
func isOvertaken(err error) bool {
	for _, code := range []error{client.ErrSummaryExists, client.ErrSummaryClaimed, client.ErrClaimLost, client.ErrNotFound, client.ErrDeleted} {
		if errors.Is(err, code) {
			return true
		}
	}
	return false
}

// backoff returns how long the context waits after this failed attempt.
func (j *job) backoff(now time.Time) time.Duration {
	most := backoffMax
	if j.outcome != providerError {
		most = min(max(now.Sub(time.UnixMilli(j.due.UpdatedMs)), backoffMax), idleBackoffMax)
	}
	return max(waitAfter(j.failed.all, most), min(j.retryAfter, retryAfterMax))
}

// summarize claims the oldest messages that no summary covers, and stores their summary.
func (j *job) summarize(ctx context.Context) (err error) {
	defer func() {
		if v := recover(); v != nil {
			err = fmt.Errorf("panic: %v\n%s", v, debug.Stack())
		}
	}()
	info, err := j.cfg.Store.Conversation(j.due.ID).Info(ctx)
	if err != nil {
		return err
	}
	if info.Policy.Strategy != state.SummarizeName {
		return client.ErrSummaryExists // the policy has changed since the poll
	}
	limit := max(j.cfg.InputTokens>>min(j.failed.tooLarge, halvingsMax), 1)
	claimed, err := j.post(ctx, fmt.Sprint("/summaries/claim?budget_tokens=", limit), map[string]any{"ttl_ms": claimTTL.Milliseconds()})
	if err == nil {
		err = json.Unmarshal(claimed, &j.claim)
	}
	if err != nil {
		return err
	}
	trigger := j.cfg.Trigger(j.due.ID)
	if trigger == 0 {
		return client.ErrClaimLost // the context has moved to other nodes
	}
	size := sizeFor(j.claim.Messages, int(trigger), j.cfg.OutputTokens)
	text, err := j.callClaimed(ctx, newPrompt(j.cfg.Prompt, j.claim.Messages, limit, size.target))
	if err != nil {
		return err
	}
	if tokens := j.cfg.Count([]byte(text)); tokens > size.most {
		return &failure{outcome: notShorter, reason: fmt.Sprintf("the reply has %d tokens, and may have %d", tokens, size.most)}
	}
	// The reply is paid for, so a shutdown does not drop it.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), settleTimeout)
	defer cancel()
	_, err = j.post(ctx, "/summaries", map[string]any{
		"claim_id": j.claim.ID, "through_seq": j.claim.ThroughSeq,
		// Not a system message: the text derives from what users and tools wrote.
		"messages": []any{map[string]any{"role": "user", "content": heading + text, "metadata": map[string]bool{state.GeneratedKey: true}}},
	})
	return err
}

// callClaimed calls the model while it renews the claim. The call is canceled if the claim is lost.
func (j *job) callClaimed(ctx context.Context, p prompt) (string, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	renewed := make(chan struct{})
	defer func() {
		cancel(nil)
		<-renewed // a late renewal would replace the backoff
	}()
	go func() {
		defer close(renewed)
		tick := time.NewTicker(claimTTL / 3)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			if err := j.renew(ctx, claimTTL); isOvertaken(err) {
				cancel(err)
			}
		}
	}()
	j.called = true
	j.inFlight.Add(1)
	defer j.inFlight.Add(-1)
	reply, err := callModel(ctx, j.cfg.Provider, &j.cfg.Settings, p)
	j.inputTokens.Add(reply.inputTokens)
	j.outputTokens.Add(reply.outputTokens)
	if err != nil && ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	return reply.text, err
}

// renew makes the claim end after ttl.
func (j *job) renew(ctx context.Context, ttl time.Duration) error {
	_, err := j.post(ctx, "/summaries/claim", map[string]any{"claim_id": j.claim.ID, "ttl_ms": ttl.Milliseconds()})
	return err
}

func (j *job) post(ctx context.Context, below string, body map[string]any) ([]byte, error) {
	return feature.Call(ctx, j.cfg.Store, http.MethodPost, feature.ContextPath(j.due.ID, below), encodeJSON(body))
}

// size is the length of a summary, in tokens.
type size struct {
	target int // what the model is asked for
	most   int // what is accepted
}

// sizeFor returns the size of a summary of msgs, for a window with this trigger. Messages without a
// seq are the previous summary. An accepted summary frees at least half the tokens of the others,
// and stays well below the trigger, so summarizing always comes to an end.
func sizeFor(msgs []client.Message, trigger, outputTokens int) size {
	previous, added := 0, 0
	for _, m := range msgs {
		if m.Seq == 0 {
			previous += int(m.TokenCount)
		} else {
			added += int(m.TokenCount)
		}
	}
	return size{target: min(previous+added/4, trigger/4, outputTokens/2), most: min(previous+added/2, trigger/2)}
}
