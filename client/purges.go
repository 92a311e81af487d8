package client

import (
	"context"
	"net/http"
)

// PurgeFilter selects the conversations of a purge, deleted ones and forks included.
type PurgeFilter struct {
	Metadata map[string]string // fields that the metadata must have: one to four, none empty
	Prefix   string            // of the id; optional
	Status   string            // "active" or "tombstoned"; default: both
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
	body := object{{"metadata", f.Metadata}, {"prefix", given(f.Prefix)}, {"status", given(f.Status)}, {"dry_run", given(dryRun)}}
	return Request{Method: http.MethodPost, Path: purgesPath, Body: body}
}

// PurgeConversations permanently erases all conversations that match, for example those of a user.
// It needs an admin key. After an error some may be purged; call it again.
func (c *Client) PurgeConversations(ctx context.Context, filter PurgeFilter) (*PurgeReceipt, error) {
	return c.purgeReceipt(ctx, filter.request(false))
}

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
