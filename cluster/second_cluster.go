package cluster

import (
	"slices"

	"github.com/fastpaca/context-store/cluster/found"
)

// checkSecondCluster stops this node if it has bootstrapped a cluster of its own by mistake. A node
// without seeds does that after it lost its disk, unless Options.MayRejoin saves it. It would then
// return 404 for stored contexts, and acknowledge writes that the others never see. It finds out by
// a, the question of a node of another cluster that has proved the secret and misses a member of
// this name.
//
// Its files stay as they are, since they may hold writes from the moments before.
func (n *Node) checkSecondCluster(m *member, a *found.Ask) {
	pm := m.machine.picture()
	// A restored store takes the place of its original on purpose.
	if len(pm.Nodes) > 1 || pm.Recovery.StoreID != "" {
		return
	}
	earlierDisk := func(s found.Seen) bool {
		// A default name is lost with the disk.
		renamed := s.Address == n.discovery.address() && found.IsDefaultName(s.Name) && found.IsDefaultName(n.self.Name)
		return s.Incarnation != n.self.Incarnation && (s.Name == n.self.Name || renamed)
	}
	if !slices.ContainsFunc(a.Missed, earlierDisk) || n.displaced.Swap(true) {
		return
	}
	m.store.Halt()
	n.opt.Logf("second_cluster", "cluster", a.ClusterID, "says", a.From.Name, "at", a.From.Address)
}
