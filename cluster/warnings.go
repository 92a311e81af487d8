package cluster

import (
	"encoding/json"

	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/cluster/place"
)

// A warning is a sentence about a fault of one node's set-up, which costs nothing yet. The status
// of any node has the warnings of all nodes that it reaches.

// Warnings returns the warnings of this node.
func (n *Node) Warnings() []string {
	warnings := n.rescueWarnings()
	var stats peer.Stats
	n.transport.Stats(&stats)
	for _, p := range stats.Peers {
		if p.Rejection.Reason != "" {
			warnings = append(warnings, "new connections to "+p.Name+" are rejected: "+p.Rejection.Detail)
		}
	}
	if n.opt.Warnings != nil {
		warnings = append(warnings, n.opt.Warnings()...)
	}
	return warnings
}

// serveWarnings responds to KindWarnings.
func (n *Node) serveWarnings(dst []byte) []byte {
	list, _ := json.Marshal(n.Warnings()) // strings do not fail
	return append(dst, list...)
}

// askWarnings returns the warnings by node.
func (n *Node) askWarnings(m *member, pm *place.Map) map[uint64][]string {
	all := map[uint64][]string{m.id: n.Warnings()}
	n.askMembers(m, pm, peer.KindWarnings, callWait, func(id uint64, response []byte) {
		var warnings []string
		if json.Unmarshal(response, &warnings) == nil {
			all[id] = warnings
		}
	})
	return all
}
