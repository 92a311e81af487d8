package cluster

import (
	"slices"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard"
)

// Nodes that each ran alone, or were each restored from a backup, stay separate stores when they
// are given a common seed list. Behind one load balancer, a write to one would be missing on the
// others. So a cluster of one is not ready while its seeds lead to another cluster. It is a
// stray (stray.go). A cluster of several nodes is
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
	seedsMissing // see Options.LacksSeed
)

// isAloneWithSeeds reports whether this node has seeds, and is the only member of its cluster.
func (d *discovery) isAloneWithSeeds(m *member) bool { return len(d.opt.Seeds) > 0 && m.isAlone() }

func (m *member) isAlone() bool {
	isPeer := func(x place.Node) bool { return x.Member() && x.ID != m.id }
	return !slices.ContainsFunc(m.machine.picture().Nodes, isPeer)
}

// seedCheckOf returns the result that counts for readiness and for writes.
func (d *discovery) seedCheckOf(m *member) seedCheck {
	if d.opt.LacksSeed && m.isAlone() {
		return seedsMissing
	}
	if !d.isAloneWithSeeds(m) {
		return seedsAgree
	}
	return seedCheck(d.seedCheck.Load())
}

// checkSeeds records the result of a round of discovery. mu is held.
func (d *discovery) checkSeeds() {
	m := d.node.member()
	rival := ""
	if m != nil && d.isAloneWithSeeds(m) {
		rival = d.disc.RivalSeed(m.isEmpty())
	}
	if rival == "" {
		d.seedCheck.Store(uint32(seedsAgree))
		d.separateLogged = false
		return
	}
	d.seedCheck.Store(uint32(seedsDisagree))
	looksUnused := m.hasUnusedMap() && m.store.NeverHadContexts()
	switch {
	case d.isSuperfluous():
	case looksUnused && m.store.Unused():
		d.opt.Logf("unused_store", "other_at", rival)
		close(d.superfluous)
	case looksUnused:
		// Its shards are still starting, so a later round decides.
	case !d.separateLogged:
		d.separateLogged = true
		d.opt.Logf("separate_store", "other_at", rival, "empty", m.isEmpty())
	}
}

// Superfluous is closed when this node's store is unused, and its seeds lead to another. The caller
// then closes the node and its directory, and opens both again. Close discards the store, unless it
// has been used meanwhile.
func (n *Node) Superfluous() <-chan struct{} { return n.discovery.superfluous }

func (d *discovery) isSuperfluous() bool {
	select {
	case <-d.superfluous:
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
func (d *discovery) haltSuperfluous(m *member) bool {
	return d.isSuperfluous() && m.store.HaltUnused() && m.hasUnusedMap()
}

// watchesSeeds reports whether another store may appear behind a seed at any moment.
func (d *discovery) watchesSeeds(m *member) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.seedCheckOf(m) != seedsAgree || d.isAloneWithSeeds(m) && !d.disc.OnlySeed()
}

// yields is found.Reply.Yields.
func (d *discovery) yields(m *member) bool { return d.seedCheckOf(m) != seedsAgree && m.isEmpty() }

// isEmpty reports whether this node stores no context.
func (m *member) isEmpty() bool {
	var stats shard.Stats
	m.store.Stats(&stats)
	return stats.Contexts == 0
}
