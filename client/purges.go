package client

import (
	"context"
	"crypto/rand"
	"errors"
	"net/http"
	"slices"
	"time"
)

// PurgeFilter selects the conversations of a purge, deleted ones and forks included. It needs
// Owner, Metadata or UpdatedBefore.
type PurgeFilter struct {
	Metadata map[string]string // fields that the metadata must have: one to four, none empty
	Prefix   string            // of the id; optional
	Status   string            // "active", "tombstoned" or "all", the default
	// UpdatedBefore selects the conversations that have been unused since this time.
	UpdatedBefore time.Time
	// Progress, unless nil, gets the approximate number of purged conversations every few seconds
	// of a large purge. Client.Timeout then bounds each such step instead of the whole call.
	Progress func(purged int64)
	// ExceptMetadata spares each conversation whose metadata has one of these values in its field,
	// with the gateway's forks of it. It needs UpdatedBefore.
	ExceptMetadata map[string][]string
	// Owner, such as {"user": "u7"}, is like Metadata, but an empty map or a missing value fails.
	Owner map[string]any
}

// PurgePreview lists what a purge would erase.
type PurgePreview struct {
	Count   int64    `json:"count"`
	IDs     []string `json:"ids"`     // the first 1000
	Partial bool     `json:"partial"` // the server ran out of time, so Count is a lower bound
	// RelatedIDs are those of IDs that go only because they are one conversation with a match: the
	// gateway's forks of it, or the chat whose fork it is.
	RelatedIDs []string `json:"related_ids,omitempty"`
}

// PurgeReceipt is the receipt of a purge by filter. Its ID is for [Client.PurgeReceipt].
type PurgeReceipt struct {
	Erasure
	Count int64 `json:"count"` // of purged conversations
}

const purgesPath = "/v1/purges"

func (f *PurgeFilter) request(more object) Request {
	var metadata, except any
	if f.Metadata != nil { // the server rejects an empty map, which would widen the match
		metadata = f.Metadata
	}
	if f.ExceptMetadata != nil {
		except = f.ExceptMetadata
	}
	body := object{
		{"metadata", metadata}, {"updated_before", given(cutoffText(f.UpdatedBefore))},
		{"prefix", given(f.Prefix)}, {"status", given(statusFilter(f.Status))}, {"except_metadata", except},
	}
	return Request{Method: http.MethodPost, Path: purgesPath, Body: append(body, more...)}
}

// PurgeConversations permanently erases all conversations that match, for example those of a user.
// It needs an admin key. After an error some may be purged; call it again.
func (c *Client) PurgeConversations(ctx context.Context, filter PurgeFilter) (*PurgeReceipt, error) {
	if err := filter.applyOwner(); err != nil {
		return nil, err
	}
	r := filter.request(nil)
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
	if err := filter.applyOwner(); err != nil {
		return nil, err
	}
	preview := &PurgePreview{}
	if err := c.call(ctx, filter.request(object{{"dry_run", true}}), preview, "ids"); err != nil {
		return nil, err
	}
	return preview, nil
}

// PreviewWholePurge is PreviewPurge with all ids, which may take several requests.
func (c *Client) PreviewWholePurge(ctx context.Context, filter PurgeFilter) (*PurgePreview, error) {
	if err := filter.applyOwner(); err != nil {
		return nil, err
	}
	whole := &PurgePreview{IDs: []string{}}
	seen := map[string]bool{} // a chat and its forks can be on two pages
	for cursor := ""; ; {
		var page struct {
			PurgePreview
			Next string `json:"next_cursor"`
		}
		r := filter.request(object{{"dry_run", true}, {"all_ids", true}, {"cursor", given(cursor)}})
		if err := c.call(ctx, r, &page, "ids"); err != nil {
			return nil, err
		}
		isSeen := func(id string) bool { return seen[id] }
		whole.RelatedIDs = append(whole.RelatedIDs, slices.DeleteFunc(page.RelatedIDs, isSeen)...)
		for _, id := range slices.DeleteFunc(page.IDs, isSeen) {
			seen[id] = true
			whole.IDs = append(whole.IDs, id)
		}
		whole.Count = int64(len(whole.IDs))
		if page.Next == "" {
			return whole, nil
		}
		cursor = page.Next
	}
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
