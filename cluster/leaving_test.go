package cluster

import (
	"context"
	"slices"
	"testing"

	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/stretchr/testify/require"
)

// wantsToLead reports whether the next round of balancing on n gives any shard to node id.
func wantsToLead(n *rigNode, id uint64) bool {
	var l steer.Leads // at this pace it transfers nothing
	l.Tick(0, n.known(n.member.Load()))
	return slices.Contains(l.Choice[:], id)
}

// sees returns the fitness of another node, as n knows it.
func (n *rigNode) sees(other *rigNode) steer.Fitness {
	return n.member.Load().health.view.Load().Of(other.member.Load().id)
}

func TestStoppingNodeGetsNoLeadershipBack(t *testing.T) {
	inFakeTime(t, testStoppingNodeGetsNoLeadershipBack)
}

func testStoppingNodeGetsNoLeadershipBack(t *testing.T, r *rig) {
	r.found(nil, "a", "b", "c")
	a, b, c := r.nodes["a"], r.nodes["b"], r.nodes["c"]
	id := a.member.Load().id
	r.wait("a is to have its share", func() bool { return wantsToLead(b, id) && wantsToLead(c, id) })

	// TestHandOver waits for the transfers. Here only the announcement matters.
	expired, cancel := context.WithCancel(t.Context())
	cancel()
	a.HandOver(expired)
	r.wait("the others leave a out", func() bool {
		return b.sees(a).Reason == steer.Stopping && c.sees(a).Reason == steer.Stopping && !wantsToLead(b, id) && !wantsToLead(c, id)
	})

	a.stop()
	a.start(r.seeds)
	r.waitReady("a")
	b.HandOver(expired)
	require.Zero(t, b.sees(a), "the next node to stop needs a as a successor")
	r.wait("a is to lead again", func() bool { return wantsToLead(c, id) })
}
