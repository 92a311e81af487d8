package client

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"time"
)

// PurgeFilter selects the conversations of a purge, deleted ones and forks included. It needs
// Metadata or UpdatedBefore.
type PurgeFilter struct {
	Metadata map[string]string // fields that the metadata must have: one to four, none empty
	Prefix   string            // of the id; optional
	Status   string            // "active" or "tombstoned"; default: both
	// UpdatedBefore selects the conversations that have been unused since this time.
	UpdatedBefore time.Time
	// Progress, unless nil, gets the approximate number of purged conversations every few seconds
	// of a large purge. Client.Timeout then bounds each such step instead of the whole call.
	Progress func(purged int64)
}

// PurgePreview lists what a purge would erase.
type PurgePreview struct {
	Count   int64    `json:"count"`
	IDs     []string `json:"ids"`     // the first 1000
	Partial bool     `json:"partial"` // the server ran out of time, so Count is a lower bound
}

// PurgeReceipt is the receipt of a purge by filter. Its ID is for [Client.PurgeReceipt].
type PurgeReceipt struct {
	Erasure
	Count int64 `json:"count"` // of purged conversations
}

const purgesPath = "/v1/purges"

func (f *PurgeFilter) request(dryRun bool) Request {
	var metadata any
	if f.Metadata != nil { // the server rejects an empty map, which would widen the match
		metadata = f.Metadata
	}
	body := object{
		{"metadata", metadata}, {"updated_before", given(cutoffText(f.UpdatedBefore))},
		{"prefix", given(f.Prefix)}, {"status", given(f.Status)}, {"dry_run", given(dryRun)},
	}
	return Request{Method: http.MethodPost, Path: purgesPath, Body: body}
}

// PurgeConversations permanently erases all conversations that match, for example those of a user.
// It needs an admin key. After an error some may be purged; call it again.
func (c *Client) PurgeConversations(ctx context.Context, filter PurgeFilter) (*PurgeReceipt, error) {
	r := filter.request(false)
	r.Key = rand.Text() // so that the receipt counts all steps
	r.endsAtProgress = filter.Progress != nil
	var purged int64
	for {
		receipt, err := c.purgeReceipt(ctx, r)
		var step progressError
		if !errors.As(err, &step) {
			return receipt, err
		}
		purged += int64(step)
		filter.Progress(purged)
	}
}

// progressError is the number of conversations that an incomplete request has purged.
type progressError int64

func (progressError) Error() string { return "fastpaca: the purge is incomplete" }

// PreviewPurge is the dry run of PurgeConversations. It changes nothing.
func (c *Client) PreviewPurge(ctx context.Context, filter PurgeFilter) (*PurgePreview, error) {
	preview := &PurgePreview{}
	if err := c.call(ctx, filter.request(true), preview, "ids"); err != nil {
		return nil, err
	}
	return preview, nil
}

// PurgeReceipt returns the current state of a receipt. DoneAt is set once the text has left all
// nodes and the archive.
func (c *Client) PurgeReceipt(ctx context.Context, id string) (*PurgeReceipt, error) {
	return c.purgeReceipt(ctx, Request{Path: purgesPath + "/" + escape(id)})
}

func (c *Client) purgeReceipt(ctx context.Context, r Request) (*PurgeReceipt, error) {
	receipt := &PurgeReceipt{}
	if err := c.call(ctx, r, receipt, "purged_at"); err != nil {
		return nil, err
	}
	return receipt, nil
}
