package steer

import (
	"slices"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard"
)

const (
	// mapMoves is how many groups are on the move at a time, in the whole cluster.
	mapMoves = 12
	// forgetMost bounds the replicas that a node drops per tick. It is not urgent.
	forgetMost = 8
	// frozenAfter is the gap between two ticks that shows that the process was frozen. A tick waits
	// for decisions and reports for most of a minute at most.
	frozenAfter = time.Minute
)

// Coordinator changes the map, on the node whose turn it is. Every node runs one.
type Coordinator struct {
	Pace Pace
	// Grace is how long a node may be down before its replicas move elsewhere.
	Grace time.Duration

	running  lasting
	last     time.Duration // of Plan
	down     []downNode
	stalled  []stalledRelease
	unwanted [place.Shards]lasting
}

// downNode is a member that has not been seen since some time.
type downNode struct {
	id    uint64
	since time.Duration
}

// Plan returns the changes that the map needs, and the drained nodes that are empty (see MayRemove).
// It calls collect for the leaders' reports only if there is work.
func (c *Coordinator) Plan(now time.Duration, n *Node, collect func() *Reports) (moves []place.Move, drained []place.Node) {
	c.watchNodes(now, n)
	pm := n.Map
	c.forgetStalled(pm)
	if c.running.update(now, true) < c.Pace.SettleIn || place.Coordinator(pm, n.Up) != n.ID {
		return nil, nil
	}
	graceOver := func(id uint64) bool { return now-c.downSince(now, id) > c.Grace }
	draining := slices.ContainsFunc(pm.Nodes, func(x place.Node) bool { return x.State == place.Draining })
	if !draining && len(place.Rebalance(pm, n.View.Zones, n.isPlaceable, graceOver, nil, 1)) == 0 {
		return nil, nil
	}
	all := collect()
	if all[place.Group].MapVersion > pm.Version {
		return nil, nil // commands for an old map only lengthen the log that this node is behind in
	}
	for _, x := range pm.Nodes {
		if x.State == place.Draining && isEmpty(pm, all, x.ID) {
			drained = append(drained, x)
		}
	}
	progress := func(group uint32) place.Progress { return all[group].ProgressAt(pm.Version) }
	return place.Rebalance(pm, n.View.Zones, n.isPlaceable, graceOver, progress, mapMoves), drained
}

// watchNodes records since when each member is down.
func (c *Coordinator) watchNodes(now time.Duration, n *Node) {
	if now-c.last > max(frozenAfter, c.Grace/2) {
		// This node saw nothing meanwhile, and its connections have to come back, as after a start.
		c.down, c.running = nil, lasting{}
	}
	c.last = now
	var down []downNode
	for i := range n.Map.Nodes {
		if x := &n.Map.Nodes[i]; x.Member() && !n.Up(x.ID) {
			down = append(down, downNode{x.ID, c.downSince(now, x.ID)})
		}
	}
	c.down = down
}

func (c *Coordinator) downSince(now time.Duration, id uint64) time.Duration {
	for _, x := range c.down {
		if x.id == id {
			return x.since
		}
	}
	return now
}

// isEmpty reports whether neither the map nor any group needs node id. A leader with an older map
// may be about to make it a voter again, and of two voters, the other would then never lead again.
// The node stays a learner of the placement group until it is removed.
func isEmpty(pm *place.Map, all *Reports, id uint64) bool {
	for g := range uint32(place.Group + 1) {
		r := &all[g]
		holds := r.Holds(id)
		if g == place.Group {
			holds = slices.Contains(r.Voters(), id)
		}
		if holds || r.Leader == 0 || r.MapVersion < pm.Version || slices.Contains(pm.Set(g), id) {
			return false
		}
		// The node may have lost its vote before its successor got one. Then only its readiness
		// tells an operator that the group cannot spare a disk.
		voters := slices.DeleteFunc(r.Voters(), pm.Departed)
		if r.Changing || len(voters) < min(place.Replicas, len(pm.Set(g))) {
			return false
		}
	}
	return true
}

// Unwanted returns some shards of which this node stores a replica that the map has long given to
// others. The caller drops each once its leader has confirmed that this node is no member.
func (c *Coordinator) Unwanted(now time.Duration, n *Node, shards []shard.GroupStatus) (groups []uint32) {
	if own := n.Map.Node(n.ID); own == nil || !own.Member() {
		return nil
	}
	for _, g := range shards {
		unwanted := g.Stored && !n.wanted(g.Shard)
		if c.unwanted[g.Shard].update(now, unwanted) >= c.Pace.ForgetAfter && len(groups) < forgetMost {
			groups = append(groups, g.Shard)
		}
	}
	return groups
}
