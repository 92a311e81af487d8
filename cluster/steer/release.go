package steer

import (
	"slices"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
)

const (
	// balancersWithin is how long load balancers get at least to notice that a node is not ready.
	// The chart needs two probes, two seconds apart.
	balancersWithin = 10 * time.Second
	// releaseLag is how long a running node may be unable to begin its release: its map is behind,
	// or the coordinator does not reach it.
	releaseLag = 30 * time.Second
)

// ReleaseStep is how far a drained node is from its removal. The numbers are on the wire.
type ReleaseStep uint8

// The steps, in order. The node is not ready from AwaitBalancers on.
const (
	NotBegun ReleaseStep = iota // by its own map it is not drained yet, or no longer
	AwaitBalancers
	AwaitRequests
	Released
)

// Release times how a drained node lets its clients go.
type Release struct {
	// Delay is how long load balancers need, if that is more than balancersWithin.
	Delay time.Duration
	// Timeout bounds the wait for requests after that.
	Timeout time.Duration

	begun bool
	began time.Duration
}

// Requested returns the step of a node that the coordinator has found empty.
func (r *Release) Requested(now time.Duration, n *Node) ReleaseStep {
	if !r.begun {
		if !n.isDrained() {
			return NotBegun
		}
		r.begun, r.began = true, now
	}
	waited := now - r.began - max(r.Delay, balancersWithin)
	switch {
	case waited < 0:
		return AwaitBalancers
	case waited < r.Timeout:
		return AwaitRequests
	}
	return Released
}

// Canceled ends a release after an undrain, and reports whether it did.
func (r *Release) Canceled(n *Node) bool {
	if !r.begun || n.isDrained() || n.Map.Departed(n.ID) {
		return false
	}
	r.begun = false
	return true
}

// isDrained reports whether the map has this node as draining, and gives it no vote.
func (n *Node) isDrained() bool {
	own := n.Map.Node(n.ID)
	if own == nil || own.State != place.Draining {
		return false
	}
	for group := range uint32(place.Group + 1) {
		if n.wanted(group) {
			return false
		}
	}
	return true
}

// stalledRelease is a drained node that has not confirmed its release since some time.
type stalledRelease struct {
	id    uint64
	since time.Duration
}

// MayRemove reports whether drained node id can be removed, by the step that it has reported. A
// request that failed counts as NotBegun.
func (c *Coordinator) MayRemove(now time.Duration, n *Node, id uint64, step ReleaseStep) bool {
	isThisNode := func(x stalledRelease) bool { return x.id == id }
	if step != NotBegun {
		c.stalled = slices.DeleteFunc(c.stalled, isThisNode)
		return step == Released
	}
	if !n.Up(id) {
		return true // it serves no client
	}
	i := slices.IndexFunc(c.stalled, isThisNode)
	if i < 0 {
		c.stalled = append(c.stalled, stalledRelease{id, now})
		return false
	}
	return now-c.stalled[i].since >= releaseLag
}

// forgetStalled drops the nodes whose drain has ended or was canceled.
func (c *Coordinator) forgetStalled(pm *place.Map) {
	c.stalled = slices.DeleteFunc(c.stalled, func(x stalledRelease) bool { return pm.Active(x.id) || pm.Departed(x.id) })
}
