package cluster

import (
	"cmp"
	"encoding/json"
	"slices"
	"sync"
	"time"

	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/shard"
)

// An entry that cannot be applied (shard.Fault) stops one leader after the other, until the shard
// has no quorum. The last replica never applies it, and would only miss its leader. So a node tells
// the others of its faults for as long as it has them. They are pushed, because the goroutine that
// would answer a question may be the one that is stuck.

const (
	// faultsBelieved is how long a node's faults count after it has last told of them.
	faultsBelieved = 3 * callWait
	// stacksMax is how many faults of a node keep their stack. Its log has all.
	stacksMax = 4
)

// peerFaults is what other nodes have said with KindFaults.
type peerFaults struct {
	mu   sync.Mutex
	said map[uint64]toldFaults
}

type toldFaults struct {
	at     time.Time
	faults []shard.Fault
}

// noteFaults answers KindFaults.
func (n *Node) noteFaults(from uint64, req []byte) {
	told := toldFaults{at: n.opt.Now()}
	if json.Unmarshal(req, &told.faults) != nil {
		return // a later release may say it differently
	}
	n.faults.mu.Lock()
	defer n.faults.mu.Unlock()
	if n.faults.said == nil {
		n.faults.said = map[uint64]toldFaults{}
	}
	n.faults.said[from] = told
}

// tellFaults sends this node's faults to the others, until Close.
func (n *Node) tellFaults(m *member) {
	n.every(n.opt.pace.Lead, func() {
		if faults := n.ownFaults(m); len(faults) > 0 {
			req, _ := json.Marshal(faults) // strings and numbers
			n.callMembers(m, m.machine.picture(), peer.KindFaults, req, callWait, func(uint64, []byte) {})
		}
	})
}

func (n *Node) ownFaults(m *member) []shard.Fault {
	faults := m.store.Faults()
	for i := range faults {
		faults[i].Node = n.self.Name
		if i >= stacksMax {
			faults[i].Stack = ""
		}
	}
	return faults
}

// faultsByNode are the faults of a cluster. Nodes without any are missing.
type faultsByNode map[uint64][]shard.Fault

// knownFaults returns the faults of all nodes. It asks nobody.
func (n *Node) knownFaults(m *member) faultsByNode {
	known := faultsByNode{}
	if own := n.ownFaults(m); len(own) > 0 {
		known[m.id] = own
	}
	n.faults.mu.Lock()
	defer n.faults.mu.Unlock()
	for id, told := range n.faults.said {
		if n.opt.Now().Sub(told.at) < faultsBelieved {
			known[id] = told.faults
		}
	}
	return known
}

// stopped reports whether a fault has stopped a node's replica of a group.
func (known faultsByNode) stopped(id uint64, group uint32) bool {
	return slices.ContainsFunc(known[id], func(f shard.Fault) bool { return f.Stopped && f.Shard == group })
}

// Faults returns the entries that any node of the cluster cannot apply, by node and shard.
func (n *Node) Faults() (all []shard.Fault) {
	m := n.member.Load()
	if m == nil {
		return nil
	}
	for _, faults := range n.knownFaults(m) {
		all = append(all, faults...)
	}
	slices.SortFunc(all, func(a, b shard.Fault) int { return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.Shard, b.Shard)) })
	return all
}
