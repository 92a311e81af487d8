package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/cluster/place"
)

// A member finds another one whose address changed in three ways: a seed leads to it, the placement
// map has its new address, or a third member is connected to it and says where. The third way is
// needed where all nodes moved at once and their seeds name one of them: the map cannot change
// before two of three nodes are connected to its leader.
//
// An address that somebody names is a hint only. The node that answers there proves the secret and
// says who it is, and only then does peersOf use the address.

// witnessesMax bounds the connected members that are asked in a round where the missing ones are.
const witnessesMax = 3

// missed returns the members that are not connected, at the addresses of the map and where they
// were reached last. They are asked like the seeds: one that refuses connections may say why, for
// instance that this node was removed.
func (d *discovery) missed(m *member) (list []found.Seen) {
	pm := m.machine.picture()
	for i := range pm.Nodes {
		x := &pm.Nodes[i]
		if !x.Member() || x.ID == m.id || d.transport.Alive(x.ID) {
			continue
		}
		list = append(list, found.Seen{Name: x.Name, Incarnation: x.Incarnation, Address: x.Addr})
		if at := d.transport.Address(x.ID); at != "" && at != x.Addr {
			list = append(list, found.Seen{Name: x.Name, Incarnation: x.Incarnation, Address: at})
		}
	}
	return list
}

// whereabouts returns the connected members, at the addresses where this node reaches them.
func (d *discovery) whereabouts(m *member) (list []found.Seen) {
	pm := m.machine.picture()
	for i := range pm.Nodes {
		if x := &pm.Nodes[i]; x.Member() && x.ID != m.id && d.transport.Alive(x.ID) {
			list = append(list, found.Seen{Name: x.Name, Incarnation: x.Incarnation, Address: d.transport.Address(x.ID)})
		}
	}
	return list
}

// witnesses returns some connected members, others each time, while this node misses one.
func (d *discovery) witnesses(m *member) []found.Seen {
	if len(d.missed(m)) == 0 {
		return nil
	}
	return someOf(d.whereabouts(m), witnessesMax, d.opt.Rand())
}

// connected reports whether this node is connected to the member of that incarnation.
func (d *discovery) connected(m *member, incarnation string) bool {
	pm := m.machine.picture()
	i := slices.IndexFunc(pm.Nodes, func(x place.Node) bool { return x.Incarnation == incarnation })
	return i >= 0 && d.transport.Alive(pm.Nodes[i].ID)
}

// keepMissed takes the members that this node is connected to out of a reply: to ask them again
// would cost each node a handshake with each other one per second, as long as one is down.
func (d *discovery) keepMissed(r *found.Reply) {
	if m := d.node.member(); m != nil && r.ClusterID == m.clusterID {
		r.View = slices.DeleteFunc(r.View, func(s found.Seen) bool { return d.connected(m, s.Incarnation) })
	}
}

// reach returns an error if s does not answer at the address that it advertises. In the map, such
// an address would lead no member to it.
func (d *discovery) reach(s found.Seen) error {
	q := d.question()
	ctx, cancel := context.WithTimeout(d.ctx, askWait)
	defer cancel()
	r, err := d.ask(ctx, s.Address, found.EncodeExchange(&q))
	if err == nil && r.From.Incarnation != s.Incarnation {
		err = fmt.Errorf("that is node %q", r.From.Name)
	}
	var op *net.OpError
	if errors.As(err, &op) {
		err = op.Err // without the ports, which differ each time: the joiner logs each reason once
	}
	if err != nil {
		return fmt.Errorf("%s does not reach node %q at %s: set its FASTPACA_ADVERTISE to a host:port at which all nodes reach it (%w)",
			d.self.Name, s.Name, s.Address, err)
	}
	return nil
}

// someOf returns at most limit elements of list, from a random one on, so that each has its turn.
func someOf[T any](list []T, limit int, random uint64) []T {
	if len(list) <= limit {
		return list
	}
	i := int(random % uint64(len(list)))
	return slices.Concat(list[i:], list[:i])[:limit]
}

// peersOf lists the other nodes: the map's, at the address that they were seen at last, which the map may not know yet.
// A node that is not in its own map, because it has just joined, goes by what it was told then and by who answers.
func (d *discovery) peersOf(m *member, pm *place.Map) []peer.Peer {
	d.mu.Lock()
	defer d.mu.Unlock()
	list := make([]peer.Peer, 0, len(pm.Nodes))
	add := func(id uint64, name, incarnation, addr string) {
		if s := d.disc.Seen[incarnation]; s != nil && s.ClusterID == m.clusterID && d.disc.IsFresh(s) {
			addr = s.Node.Address
		} else if d.transport.Alive(id) {
			addr = d.transport.Address(id)
		}
		known := slices.ContainsFunc(list, func(p peer.Peer) bool { return p.ID == id })
		if id != m.id && id != 0 && !known {
			list = append(list, peer.Peer{ID: id, Name: name, Incarnation: incarnation, Addr: addr})
		}
	}
	outside := pm.Node(m.id) == nil
	if outside { // the newest first: the map is from the beginning of the log
		for _, s := range d.disc.Seen {
			if s.ClusterID == m.clusterID && d.disc.IsFresh(s) {
				add(s.RaftID, s.Node.Name, s.Node.Incarnation, s.Node.Address)
			}
		}
		for _, x := range m.contacts {
			add(x.ID, x.Name, x.Incarnation, x.Addr)
		}
	}
	for i := range pm.Nodes {
		if x := &pm.Nodes[i]; x.Member() {
			add(x.ID, x.Name, x.Incarnation, x.Addr)
		}
	}
	slices.SortFunc(list, func(a, b peer.Peer) int {
		if a.ID < b.ID {
			return -1
		}
		return 1 // ids differ
	})
	return list
}
