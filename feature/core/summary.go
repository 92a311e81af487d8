package core

import (
	"context"
	"encoding/json"
	"net/http"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Claim claims the oldest messages that no summary covers, up to so many tokens.
func (c Chat) Claim(ctx context.Context, tokens int, ttl time.Duration) (client.Claim, error) {
	t := c.at("/summaries/claim").number("budget_tokens", uint64(tokens))
	body := jsonscan.Marshal(map[string]any{"ttl_ms": ttl.Milliseconds()})
	return decode[client.Claim](c.write(ctx, http.MethodPost, t, body))
}

// RenewClaim makes a claim end after ttl.
func (c Chat) RenewClaim(ctx context.Context, id string, ttl time.Duration) error {
	return c.post(ctx, c.at("/summaries/claim"), jsonscan.Marshal(map[string]any{"claim_id": id, "ttl_ms": ttl.Milliseconds()}))
}

// Summary stands for the messages up to a seq. Both preconditions are optional.
type Summary struct {
	Messages   [][]byte
	ThroughSeq uint64
	ClaimID    string
	IfVersion  *uint64
}

// Summarize stores a summary.
func (c Chat) Summarize(ctx context.Context, s Summary) error {
	body := withVersion(jsonscan.Fields{{"through_seq", encodeNumber(s.ThroughSeq)}}, "if_version", s.IfVersion)
	if s.ClaimID != "" {
		body = body.With("claim_id", jsonscan.Marshal(s.ClaimID))
	}
	return c.post(ctx, c.at("/summaries"), withMessages(body, s.Messages))
}

// PurgeSummary erases the summary.
func (c Chat) PurgeSummary(ctx context.Context) error {
	return c.post(ctx, c.at("/summaries/purge"), nil)
}

// ClearWindow replaces the whole window by nothing.
func (c Chat) ClearWindow(ctx context.Context, ifVersion uint64) error {
	body := withVersion(jsonscan.Fields{{"replacement", []byte("[]")}}, "if_version", &ifVersion)
	return c.post(ctx, c.at("/compact"), body.Encode())
}

// Window is a window in the native format.
type Window struct {
	Messages []json.RawMessage `json:"messages"`
	Segments []Span            `json:"segments"`
	LeftOut  []Span            `json:"left_out"`
}

// Span is a segment of a window, or a range that the window leaves out.
type Span struct {
	Type   string `json:"type"`
	Reason string `json:"reason"`
	From   uint64 `json:"from_seq"`
	To     uint64 `json:"to_seq"`
}

// ExplainWindow returns the window within its budget, and what it leaves out.
func (c Chat) ExplainWindow(ctx context.Context) (Window, error) {
	return decode[Window](c.store.get(ctx, c.at("/context").flag("explain", true)))
}

// WholeWindow returns the window regardless of its budget.
func (c Chat) WholeWindow(ctx context.Context) (Window, error) {
	return decode[Window](c.store.get(ctx, c.at("/context").with("scope", "all")))
}
