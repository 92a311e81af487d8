package core

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
)

// Info describes a context.
type Info struct {
	ID             string          `json:"id"`
	Status         string          `json:"status"`
	Version        uint64          `json:"version"`
	LastSeq        uint64          `json:"last_seq"`
	CreatedAt      time.Time       `json:"created_at"`
	UpdatedAt      time.Time       `json:"updated_at"`
	LastMessageAt  time.Time       `json:"last_message_at"`
	TokenBudget    uint64          `json:"token_budget"`
	TokenEstimator string          `json:"token_estimator"`
	TTLSeconds     uint64          `json:"ttl_seconds"`
	Metadata       json.RawMessage `json:"metadata"`
	Policy         struct {
		Strategy string `json:"strategy"`
	} `json:"policy"`

	MetadataVersion uint64 `json:"metadata_version"`
	// Incarnation needs WithIncarnation, and is empty if the leader is too old to name it.
	Incarnation string `json:"incarnation"`
	// Edits needs WithEdits, and is nil if the context has none.
	Edits *ring.Edits `json:"-"`
	// JSON is the description as the store has returned it.
	JSON []byte `json:"-"`
}

// Deleted reports whether the context is soft-deleted.
func (i *Info) Deleted() bool { return i.Status == "tombstoned" }

// HasMark reports whether the metadata has a field.
func (i *Info) HasMark(name string) bool { return jsonscan.ParseFields(i.Metadata).Get(name) != nil }

func parseInfo(body []byte, err error) (*Info, error) {
	type described struct {
		Info
		Edits json.RawMessage `json:"edits"`
	}
	d, err := decode[described](body, err)
	if err != nil {
		return nil, err
	}
	info := &d.Info
	info.JSON = body
	if d.Edits != nil {
		info.Edits, err = state.ParseEdits(d.Edits)
	}
	if err != nil {
		return nil, errUnreadable
	}
	return info, nil
}

// Detail is a set of optional parts of an Info.
type Detail uint8

// The details.
const (
	Plain           Detail = 0
	WithEdits       Detail = 1
	WithIncarnation Detail = 2
)

// Describe reads the context from its leader.
func (c Chat) Describe(ctx context.Context, d Detail) (*Info, error) {
	return parseInfo(c.store.get(ctx, c.at("").flag("edits", d&WithEdits != 0).flag("incarnation", d&WithIncarnation != 0)))
}

// Find is Describe, but returns nil and no error if the context does not exist.
func (c Chat) Find(ctx context.Context, d Detail) (*Info, error) {
	info, err := c.Describe(ctx, d)
	if errors.Is(err, client.ErrNotFound) {
		return nil, nil
	}
	return info, err
}
