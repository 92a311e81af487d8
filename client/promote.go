package client

import (
	"context"
	"net/http"
	"time"
)

// Promotion is the progress or outcome of ending a standby. The counts describe what the archive
// had beyond the restored backup.
type Promotion struct {
	// State is "running", "promoted", "planned" after a dry run, "failed", or "active" if the store
	// was not in standby.
	State   string `json:"state"`
	Error   string `json:"error"`   // why it failed; the store stays in standby
	Warning string `json:"warning"` // what it could not do

	CheckedContexts  int64 `json:"checked_contexts"`
	CreatedContexts  int64 `json:"created_contexts"`
	UpdatedContexts  int64 `json:"updated_contexts"`
	AdoptedMessages  int64 `json:"adopted_messages"`
	MissingMessages  int64 `json:"missing_messages"`
	ReplayedPurges   int64 `json:"replayed_purges"`
	SkippedPurges    int64 `json:"skipped_purges"`
	RevokedTokens    int64 `json:"revoked_tokens"`
	DivergedContexts int64 `json:"diverged_contexts"`
	// Recovered are the soft-deleted contexts that hold the lost messages of diverged ones.
	Recovered []string `json:"recovered"`

	// Steps are what a promotion would do, after a dry run.
	Steps        []PromotionStep `json:"steps"`
	OmittedSteps int64           `json:"omitted_steps"` // beyond the first 20,000
}

// PromotionStep is what a promotion would do to one context.
type PromotionStep struct {
	// Action is "purge", "purge_messages", "purge_summary", "create", "adopt" or "update".
	Action    string    `json:"action"`
	ContextID string    `json:"context_id"`
	Messages  int64     `json:"messages"`
	PurgeID   string    `json:"purge_id"` // for PromoteOptions.SkipPurges
	PurgedAt  time.Time `json:"purged_at"`
}

// PromoteOptions are the options of PromoteWith.
type PromoteOptions struct {
	// DryRun only lists the steps.
	DryRun bool `json:"dry_run,omitempty"`
	// SkipPurges has the PurgeID of each step to leave out.
	SkipPurges []string `json:"skip_purges,omitempty"`
	// SkipPurgesFrom and SkipPurgesTo leave out all purges of whole contexts in a period, including
	// both ends. Repeat the erasures that users requested in it.
	SkipPurgesFrom time.Time `json:"skip_purges_from,omitzero"`
	SkipPurgesTo   time.Time `json:"skip_purges_to,omitzero"`
}

// Promote starts to end the standby of a restored store. Call it again while State is "running".
func (c *Client) Promote(ctx context.Context) (*Promotion, error) {
	return c.promote(ctx, Request{Method: http.MethodPost, Path: "/v1/cluster/promote"})
}

// PromoteWith plans a promotion, or promotes without some purges. Call it again with the same
// options while State is "running".
func (c *Client) PromoteWith(ctx context.Context, opt PromoteOptions) (*Promotion, error) {
	return c.promote(ctx, Request{Method: http.MethodPost, Path: "/v1/cluster/promotion", Body: opt})
}

func (c *Client) promote(ctx context.Context, r Request) (*Promotion, error) {
	p := &Promotion{}
	if err := c.call(ctx, r, p, "state"); err != nil {
		return nil, err
	}
	return p, nil
}
