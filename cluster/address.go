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
func (d *discovery) address() string {
	if learned := d.learned.Load(); learned != nil {
		return *learned
	}
	return d.self.Address
}

// learnAddress adopts the address at which the asker reaches this node. It does so once per start,
// so that peers which disagree cannot move the node back and forth. mu is held.
func (d *discovery) learnAddress(a *found.Ask) error {
	i := slices.IndexFunc(a.Unreached, func(s found.Seen) bool { return s.Incarnation == d.self.Incarnation })
	if i < 0 || !d.opt.Guessed || d.learned.Load() != nil {
		return nil
	}
	address := a.Unreached[i].Address
	if err := found.CheckAddress(address); err != nil {
		return err
	}
	id := d.opt.Dir.Identity
	id.Address = address
	if err := d.opt.Dir.Store(id); err != nil {
		return err
	}
	d.learned.Store(&address)
	d.disc.Advertise(address)
	d.opt.Logf("address_learned", "guessed", d.self.Address, "advertise", address, "says", a.From.Name)
	return nil
}
