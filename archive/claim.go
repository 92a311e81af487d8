package archive

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
)

// Claim makes sure that a store is this cluster's before anything is read there or stored: the
// messages of another cluster may lie under the same ids.
type Claim struct {
	store   Store
	cluster func() string
	from    string

	ours    chan struct{} // closed once it is
	known   sync.Once
	claimed bool // the store has this cluster's id; belongs to Try
	fault   atomic.Pointer[error]
}

// NewClaim returns the claim of a cluster, which has to have an id when Try is called. The store
// may belong to the cluster called from: then it changes hands.
func NewClaim(store Store, cluster func() string, from string) *Claim {
	return &Claim{store: store, cluster: cluster, from: from, ours: make(chan struct{})}
}

// Try asks the store, unless it is known to be ours. One goroutine at a time.
func (c *Claim) Try(ctx context.Context) error {
	if c.claimed {
		return nil
	}
	err := c.store.Claim(ctx, c.cluster(), c.from)
	if err != nil {
		c.fault.Store(&err)
		return err
	}
	c.claimed = true
	c.known.Do(func() { close(c.ours) })
	return nil
}

// Look is Try without a write, for a store whose owner is known: it allows reads if Try would
// succeed.
func (c *Claim) Look(owner string) error {
	if cluster := c.cluster(); owner != "" && owner != cluster && owner != c.from {
		err := Foreign(owner, cluster)
		c.fault.Store(&err)
		return err
	}
	c.known.Do(func() { close(c.ours) })
	return nil
}

// Wait waits until the store is known to be this cluster's. If it is another cluster's, it fails at once.
func (c *Claim) Wait(ctx context.Context) error {
	select {
	case <-c.ours:
		return nil
	default:
	}
	if err := c.fault.Load(); err != nil && errors.Is(*err, ErrConflict) {
		return *err
	}
	select {
	case <-c.ours:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: its owner could not be checked yet", ErrUnavailable)
	}
}

// Foreign is the error of Store.Claim for a store of another cluster.
func Foreign(owner, cluster string) error {
	return fmt.Errorf("%w: it belongs to cluster %s, and this is cluster %s; give this one a database or a bucket prefix "+
		"of its own, or, if it permanently replaces the other, set FASTPACA_ARCHIVE_FROM_CLUSTER=%s",
		ErrConflict, owner, cluster, owner)
}
