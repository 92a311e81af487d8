package feature

import (
	"github.com/fastpaca/context-store/feature/core"
	"github.com/fastpaca/context-store/internal/jsonscan"
)

// Caller is the sender of a request, as its handler knows it.
type Caller struct {
	// Store has the caller's own rights.
	Store core.Store
	// Prefix begins the ids of the caller's contexts. A feature that generates ids starts them with it.
	Prefix string
	// Settings are those of a context that the request creates, with the owner in their metadata. Both
	// come from SettingsHeader, and may be nil.
	Settings jsonscan.Fields
	Owner    *Owner
	// Delegate is nil except for a token with the scope generate, on a route that Generates. It checks
	// that the token is for a context, and returns a store that may write to it and its forks. With
	// create, a token for some metadata first gets a context with them.
	Delegate func(id string, create *core.Origin) (core.Store, error)
	// TokenMetadata is the metadata of such a token, or nil. A context that it creates must get them.
	TokenMetadata map[string]any
	// Charge counts the request as so many further ones against the caller's limits. A handler's calls
	// to the store are free, so a route that accepts a batch of requests has to charge for them.
	Charge func(requests int)
	// MaxNewBytes bounds the new messages of a turn. On a small node, its request may be larger.
	MaxNewBytes int
	// MaxWriteBytes is the size of the largest write that this node accepts.
	MaxWriteBytes int
	// ModelCall is filled by the handler of a route that Generates.
	ModelCall ModelCall
}

// StoreFor returns the store for the work on an existing context and its forks.
func (c *Caller) StoreFor(id string) (core.Store, error) {
	if c.Delegate == nil {
		return c.Store, nil
	}
	return c.Delegate(id, nil)
}
