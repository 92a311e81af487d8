package node

import (
	"errors"
	"fmt"

	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/internal/ops"
)

// lacksSeed reports whether the operator has asked for several nodes, and named none. A template
// with an unset variable does that, and each node would then form a store of its own.
func (s *settings) lacksSeed() bool {
	return s.clusterSizeSet && s.clusterSize > 1 && len(s.seeds) == 0
}

// refuseMissingSeed keeps a node that has no cluster yet from forming one alone by mistake. A node
// with a store still starts, so that its data can be exported: see cluster.Options.LacksSeed.
func (s *settings) refuseMissingSeed() error {
	switch {
	case !s.blankSeeds && !s.lacksSeed(), !found.AwaitsCluster(s.dataDir):
		return nil
	case s.blankSeeds:
		return errors.New("FASTPACA_CLUSTER_SEED has white space only: name the nodes, or remove it for a single-node cluster")
	}
	return errors.New(s.seedWarnings()[0])
}

// seedWarnings returns the warning of lacksSeed for the status, or nil.
func (s *settings) seedWarnings() []string {
	if !s.lacksSeed() {
		return nil
	}
	return []string{fmt.Sprintf("FASTPACA_CLUSTER_SIZE is %d, but FASTPACA_CLUSTER_SEED is empty, so this node looks for no others: "+
		"name the nodes there, or remove the size", s.clusterSize)}
}

// warnOfMissingSeed logs the warning of lacksSeed.
func warnOfMissingSeed(cfg *settings, say ops.LogFunc) {
	if cfg.lacksSeed() {
		say(ops.LevelWarn, "no_cluster_seed", "FASTPACA_CLUSTER_SIZE is above 1, but FASTPACA_CLUSTER_SEED is empty: "+
			"this node rejects writes while it is a store of its own", "size", cfg.clusterSize)
	}
}
