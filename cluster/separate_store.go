package cluster

import (
	"slices"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard"
)

// Nodes that each ran alone, or were each restored from a backup, stay separate stores when they
// are given a common seed list. Behind one load balancer, a write to one would be missing on the
// others. So a cluster of one is not ready while its seeds lead to another cluster. It still
// responds to requests, so that its data can be exported. A cluster of several nodes is
// established, and keeps serving whatever its seeds lead to.
//
// A store that was never used has nothing to lose. Its node discards it and starts again, as with
// an empty directory. A packaged service, for example, runs alone from its installation on.

// seedCheck is the result of asking the seeds for their cluster.
type seedCheck uint32

const (
	seedsUnchecked seedCheck = iota // the first round has not ended
	seedsAgree
	seedsDisagree
)

// isAloneWithSeeds reports whether this node has seeds, and is the only member of its cluster.
func (n *Node) isAloneWithSeeds(m *member) bool { return len(n.opt.Seeds) > 0 && m.isAlone() }

func (m *member) isAlone() bool {
	isPeer := func(x place.Node) bool { return x.Member() && x.ID != m.id }
	return !slices.ContainsFunc(m.machine.picture().Nodes, isPeer)
}

// seedCheckOf returns the result that counts for readiness.
func (n *Node) seedCheckOf(m *member) seedCheck {
	if !n.isAloneWithSeeds(m) {
		return seedsAgree
	}
	return seedCheck(n.seedCheck.Load())
}

// checkSeeds records the result of a round of discovery. mu is held.
func (n *Node) checkSeeds() {
	m := n.member.Load()
	rival := ""
	if m != nil && n.isAloneWithSeeds(m) {
		rival = n.disc.RivalSeed(m.isEmpty())
	}
	if rival == "" {
		n.seedCheck.Store(uint32(seedsAgree))
		n.separateLogged = false
		return
	}
	n.seedCheck.Store(uint32(seedsDisagree))
	looksUnused := m.hasUnusedMap() && m.store.NeverHadContexts()
	switch {
	case n.isSuperfluous():
	case looksUnused && m.store.Unused():
		n.opt.Logf("unused_store", "other_at", rival)
		close(n.superfluous)
	case looksUnused:
		// Its shards are still starting, so a later round decides.
	case !n.separateLogged:
		n.separateLogged = true
		n.opt.Logf("separate_store", "other_at", rival, "empty", m.isEmpty())
	}
}

// Superfluous is closed when this node's store is unused, and its seeds lead to another. The caller
// then closes the node and its directory, and opens both again. Close discards the store, unless it
// has been used meanwhile.
func (n *Node) Superfluous() <-chan struct{} { return n.superfluous }

func (n *Node) isSuperfluous() bool {
	select {
	case <-n.superfluous:
		return true
	default:
		return false
	}
}

// hasUnusedMap reports whether the store has had no other node, revoked token, backup or archive.
func (m *member) hasUnusedMap() bool {
	pm := m.machine.picture()
	return len(pm.Nodes) == 1 && len(pm.Revoked) == 0 && pm.Recovery == place.Recovery{}
}

// haltSuperfluous reports whether Close discards the store. No write and no join is acknowledged
// after the halt.
func (n *Node) haltSuperfluous(m *member) bool {
	return n.isSuperfluous() && m.store.HaltUnused() && m.hasUnusedMap()
}

// watchesSeeds reports whether another store may appear behind a seed at any moment.
func (n *Node) watchesSeeds(m *member) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.seedCheckOf(m) != seedsAgree || n.isAloneWithSeeds(m) && !n.disc.OnlySeed()
}

// yields is found.Reply.Yields.
func (n *Node) yields(m *member) bool { return n.seedCheckOf(m) != seedsAgree && m.isEmpty() }

// isEmpty reports whether this node stores no context.
func (m *member) isEmpty() bool {
	var stats shard.Stats
	m.store.Stats(&stats)
	return stats.Contexts == 0
}
