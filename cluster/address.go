package cluster

import (
	"slices"

	"github.com/fastpaca/context-store/cluster/found"
)

// A container behind a published port sees only an address that exists on its own host. Its peers
// find it through the seeds, fail to reach the address that it advertises, and say so in their
// questions (found.Ask.Unreached). A node that had guessed its address then advertises the one at
// which they do reach it.
//
// A node cannot decide this by finding itself behind a seed: the seed may be a load balancer, and a
// firewall may keep a container from its own host's port.

// startAddress returns the address that a node advertises when it starts.
func startAddress(opt *Options) string {
	if learned := opt.Dir.Identity.Address; opt.Guessed && learned != "" {
		return learned
	}
	return opt.Advertise
}

// address returns the host:port that this node advertises now.
func (n *Node) address() string {
	if learned := n.learned.Load(); learned != nil {
		return *learned
	}
	return n.self.Address
}

// learnAddress adopts the address at which the asker reaches this node. It does so once per start,
// so that peers which disagree cannot move the node back and forth. mu is held.
func (n *Node) learnAddress(a *found.Ask) error {
	i := slices.IndexFunc(a.Unreached, func(s found.Seen) bool { return s.Incarnation == n.self.Incarnation })
	if i < 0 || !n.opt.Guessed || n.learned.Load() != nil {
		return nil
	}
	address := a.Unreached[i].Address
	if err := found.CheckAddress(address); err != nil {
		return err
	}
	id := n.opt.Dir.Identity
	id.Address = address
	if err := n.opt.Dir.Store(id); err != nil {
		return err
	}
	n.learned.Store(&address)
	n.disc.Advertise(address)
	n.opt.Logf("address_learned", "guessed", n.self.Address, "advertise", address, "says", a.From.Name)
	return nil
}
