package node

import (
	"fmt"

	"github.com/fastpaca/context-store/internal/ops"
)

// lacksSeed reports whether the operator has asked for several nodes, and named none. A template
// with an unset variable does that, and each node then forms a store of its own. The node still
// starts, since one file may serve a laptop and a cluster.
func (s *settings) lacksSeed() bool {
	return s.clusterSizeSet && s.clusterSize > 1 && len(s.seeds) == 0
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
		say(ops.LevelWarn, "no_cluster_seed", "FASTPACA_CLUSTER_SIZE is above 1, but FASTPACA_CLUSTER_SEED is empty: with an empty data directory, "+
			"this node forms a store of its own", "size", cfg.clusterSize)
	}
}
