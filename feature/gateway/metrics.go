package gateway

import (
	"net/http"
	"sync/atomic"

	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/store/turn/record"
)

// providerFailure says how a call to a provider has failed.
type providerFailure int

const (
	failureRejected providerFailure = iota
	failureRateLimited
	failureServer
	failureBroken
)

// failureReasons are the values of the label "reason". They are fixed, as no label names a model:
// callers choose those names, and could create any number of series.
var failureReasons = [...]string{
	failureRejected:    "rejected",
	failureRateLimited: "rate_limited",
	failureServer:      "server_error",
	failureBroken:      "broken",
}

// Metrics counts the calls that a node's gateway makes to providers.
type Metrics struct {
	replies, input, cached, output atomic.Uint64
	cuts, overflowRetries          atomic.Uint64
	failures                       [len(failureReasons)]atomic.Uint64
}

// CountTokens counts what a provider has reported for a call.
func (m *Metrics) CountTokens(usage record.Usage) {
	m.input.Add(usage.Input)
	m.cached.Add(usage.Cached)
	m.output.Add(usage.Output)
}

// CountReply counts a reply. cut is that of its record.
func (m *Metrics) CountReply(cut bool) {
	m.replies.Add(1)
	if cut {
		m.cuts.Add(1)
	}
}

// CountOverflowRetry counts a call that is repeated with a smaller window.
func (m *Metrics) CountOverflowRetry() { m.overflowRetries.Add(1) }

// CountError counts an error that the client gets. One within a response with the status 200
// is the server's.
func (m *Metrics) CountError(status int) {
	failure := failureServer
	if status == http.StatusTooManyRequests {
		failure = failureRateLimited
	} else if status/100 == 4 {
		failure = failureRejected
	}
	m.failures[failure].Add(1)
}

// CountBroken counts a call that got no response, or no complete reply.
func (m *Metrics) CountBroken() { m.failures[failureBroken].Add(1) }

// Write renders the series.
func (m *Metrics) Write(w *ops.MetricsWriter) {
	w.Counter("fastpaca_gateway_replies_total", "Replies of models through the gateway, also those that were stopped.", m.replies.Load())
	w.Counter("fastpaca_gateway_input_tokens_total", "Input tokens that providers reported, cached ones included.", m.input.Load())
	w.Counter("fastpaca_gateway_cached_tokens_total", "Input tokens that providers read from their prompt cache.", m.cached.Load())
	w.Counter("fastpaca_gateway_output_tokens_total", "Output tokens that providers reported, reasoning included.", m.output.Load())
	w.Counter("fastpaca_gateway_cuts_total", "Turns whose window lost messages to the budget or the policy since the turn before.", m.cuts.Load())
	w.Counter("fastpaca_gateway_overflow_retries_total", "Calls that exceeded the model's context and were repeated with fewer messages.",
		m.overflowRetries.Load())
	for failure, reason := range failureReasons {
		w.Counter(`fastpaca_gateway_provider_errors_total{reason="`+reason+`"}`, "Calls to a provider that failed, without overflow retries.",
			m.failures[failure].Load())
	}
}
