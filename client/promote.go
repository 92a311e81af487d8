package client

import (
	"context"
	"net/http"
)

// Promotion is the progress or outcome of ending a standby. The counts describe what the archive
// had beyond the restored backup.
type Promotion struct {
	// State is "running", "promoted", "failed", or "active" if the store was not in standby.
	State   string `json:"state"`
	Error   string `json:"error"`   // why it failed; the store stays in standby
	Warning string `json:"warning"` // what it could not do

	CheckedContexts  int64 `json:"checked_contexts"`
	CreatedContexts  int64 `json:"created_contexts"`
	UpdatedContexts  int64 `json:"updated_contexts"`
	AdoptedMessages  int64 `json:"adopted_messages"`
	MissingMessages  int64 `json:"missing_messages"`
	ReplayedPurges   int64 `json:"replayed_purges"`
	RevokedTokens    int64 `json:"revoked_tokens"`
	DivergedContexts int64 `json:"diverged_contexts"`
	// Recovered are the soft-deleted contexts that hold the lost messages of diverged ones.
	Recovered []string `json:"recovered"`
}

// Promote starts to end the standby of a restored store. Call it again while State is "running".
func (c *Client) Promote(ctx context.Context) (*Promotion, error) {
	p := &Promotion{}
	if err := c.call(ctx, Request{Method: http.MethodPost, Path: "/v1/cluster/promote"}, p, "state"); err != nil {
		return nil, err
	}
	return p, nil
}
