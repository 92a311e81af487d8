package cluster

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/cluster/place"
)

// discovery finds a cluster for a node that has none, and later the members whose address has changed.
// Package found has its rules. It owns the node's identity on disk, and the address that it advertises.
type discovery struct {
	ctx       context.Context // ends when the node closes
	opt       *Options
	self      found.Seen // with the address of the start; see address
	opened    time.Time
	node      discoveryCallbacks
	transport *peer.Transport // set after newDiscovery, because the transport needs exchange

	learned   atomic.Pointer[string] // see learnAddress
	refused   atomic.Bool            // a node that wants to join was not reached since the last round
	seedCheck atomic.Uint32          // a seedCheck

	mu             sync.Mutex // guards the following, and the identity on disk
	disc           *found.Discovery
	separateLogged bool          // since the seeds last agreed
	superfluous    chan struct{} // see Node.Superfluous
}

// discoveryCallbacks are all that discovery can do to its node. member and heardOfCluster may run
// under discovery.mu.
type discoveryCallbacks struct {
	member             func() *member // nil until start has succeeded
	start              func(contacts []place.Node)
	admit              func(found.Seen) (welcome *found.Welcome, refusal string)
	wake               func()
	heardOfCluster     func(*found.Reply)
	checkSecondCluster func(*member, *found.Ask)
}

func newDiscovery(ctx context.Context, opt *Options, self found.Seen, node discoveryCallbacks) *discovery {
	disc := found.NewDiscovery(self, opt.Size, opt.Dir, found.NewUUID, opt.Rand, opt.Logf)
	disc.NamedSeeds = haveNames(opt.Seeds)
	disc.Key = found.KeyMissing
	if opt.HasAPIKey {
		disc.Key = found.KeySet
	}
	return &discovery{
		ctx: ctx, opt: opt, self: self, opened: opt.Now(), node: node,
		disc: disc, superfluous: make(chan struct{}),
	}
}

// noteRefused makes the next round due.
func (d *discovery) noteRefused() { d.refused.Store(true) }

// bootstrapAlone makes this node a cluster of one, unless it has a cluster.
func (d *discovery) bootstrapAlone() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.disc.FoundAlone()
}

// identity returns the stored identity.
func (d *discovery) identity() found.Identity {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.opt.Dir.Identity
}

// markBegun records in the identity that the node has a log.
func (d *discovery) markBegun() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.opt.Dir.MarkBegun()
}

// question returns the request with which this node introduces itself.
func (d *discovery) question() found.Ask {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.disc.Question()
}

// warn logs an event, unless it was logged for the same key.
func (d *discovery) warn(event, key string, fields ...any) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.disc.Warn(event, key, fields...)
}
