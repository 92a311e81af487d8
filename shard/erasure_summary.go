package shard

import (
	"cmp"
	"slices"

	"github.com/fastpaca/context-store/shard/state"
)

// ErasureSummary is the progress of the purges in several shards. Nodes exchange it as JSON. The
// fields are as in Erasure.
type ErasureSummary struct {
	state.ErasureTotals
	Left         []uint64 `json:"left"`
	Names        []string `json:"names"`
	ArchiveFault string   `json:"archive_fault"`
}

// Add combines the summaries of different shards.
func (s *ErasureSummary) Add(other *ErasureSummary) {
	s.ErasureTotals.Add(other.ErasureTotals)
	s.ArchiveFault = cmp.Or(s.ArchiveFault, other.ArchiveFault)
	for i, node := range other.Left {
		if slices.Contains(s.Left, node) {
			continue
		}
		if s.Left = append(s.Left, node); i < len(other.Names) {
			s.Names = append(s.Names, other.Names[i])
		}
	}
}

// Erasures summarizes the purges that q selects in those of the shards that this node leads. served
// and code are as for Search.
func (n *Node) Erasures(shards state.ShardSet, q state.ErasureQuery) (sum ErasureSummary, served state.ShardSet, code state.Code) {
	b := n.passBarriers(shards, nil)
	for group, m := range b.machines {
		if m == nil {
			continue
		}
		served.Add(uint32(group))
		totals, pending := m.ErasureTotals(q)
		part := ErasureSummary{ErasureTotals: totals}
		if pending != 0 {
			members, _ := n.Erasers(uint32(group))
			part.Left = slices.DeleteFunc(members, func(node uint64) bool { return m.Reported(node) >= pending })
		}
		sum.Add(&part)
	}
	if fault := n.archived.fault.Load(); fault != nil && slices.Contains(sum.Left, state.ArchiveNode) {
		sum.ArchiveFault = *fault
	}
	return sum, served, b.code
}
