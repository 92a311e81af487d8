package cluster

import (
	"context"
	"errors"
	"fmt"

	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/cluster/peer"
)

// checkCopy returns an error if another process runs with this node's identity: this directory, or
// the other's, is a copy. Two such processes would vote twice, and each would lack what the other
// one acknowledged.
//
// The other process is looked for where the map has this node, if that is another address than now.
// A learned address does not count: it is stored in the directory, so the copy has it too.
// This node must not serve yet, so that an answer as itself is not its own.
func (d *discovery) checkCopy(m *member) error {
	pm := m.machine.picture()
	own, others := pm.Node(m.id), false
	for i := range pm.Nodes {
		others = others || pm.Nodes[i].ID != m.id && pm.Nodes[i].Member()
	}
	// A node without others may have copies: they do not vote in anything that is not their own.
	if own == nil || own.Addr == "" || own.Addr == d.opt.Advertise || !others {
		return nil
	}
	// The other process may have a certificate for a seed's name only (seedNames), and no round has
	// resolved the seeds yet.
	resolveSeeds(d.ctx, d.opt.Seeds, d.opt.Resolve)
	q := d.question()
	ctx, cancel := context.WithTimeout(d.ctx, askWait)
	defer cancel()
	h, _, err := d.transport.Ask(ctx, own.Addr, found.EncodeExchange(&q))
	// A rescued copy has a cluster of its own.
	if !errors.Is(err, peer.ErrSelf) || h.ClusterID != m.clusterID {
		return nil
	}
	return fmt.Errorf("data directory %s is one of two copies: node %q runs on the other one, at %s. "+
		"Stop the wrong one of the two. To use it as another node, empty its directory and give it a name of its own (FASTPACA_NODE_NAME)",
		d.opt.Dir.Path, d.self.Name, own.Addr)
}
