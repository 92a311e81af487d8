package sim

import (
	"fmt"
	"slices"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard"
)

// Machines join the cluster, lose their disks, and are drained.

// join asks the cluster for an id, again and again, and boots with it.
func (m *machine) join() {
	w := m.w
	if m.id != 0 || w.failed != nil {
		return
	}
	defer w.after(w.between(100*millisecond, 500*millisecond), m.join)
	incarnation := m.incarnationName()
	for _, other := range w.machines { // an answer is what some node has applied
		if !other.running() || !w.net.passes(other, m, laneData) {
			continue
		}
		for i := range other.place.m.Nodes {
			n := &other.place.m.Nodes[i]
			if n.Incarnation == incarnation && n.Member() {
				m.id = n.ID
				w.trace("%s joined", m)
				m.boot()
				if m.up() {
					m.shell.readiness.Joined = true
				}
				return
			}
		}
	}
	replaces, rules := uint64(0), uint32(0)
	if l := w.leaderOf(shard.PlacementGroup); l != nil {
		if l.place.m.Rules > 0 {
			rules = m.newestRules()
		}
		if n := l.place.m.ByName(m.name); n != nil {
			replaces = n.ID
		}
	}
	m.command(&place.Join{Name: m.name, Incarnation: incarnation, Addr: m.name + ":4000", Replaces: replaces, Rules: rules})
}

func (m *machine) incarnationName() string { return fmt.Sprintf("%s.%d", m.name, m.incarnation) }

// wipe replaces the disk of a machine: what comes back has its name and nothing else.
func (m *machine) wipe() {
	m.stop()
	m.id = 0
	m.incarnation++
	m.disk = newDisk(m.index)
	m.losses = 0
	m.w.count.Wiped++
}

// retire takes the machine out of service; it comes back as a new node some time.
func (m *machine) retire() {
	m.wipe()
	if !m.w.calm {
		m.w.after(m.w.between(100*millisecond, 5*second), m.join)
	}
}

// lostVoter: a group counts a voter whose disk is no more.
func (w *World) lostVoter() bool {
	for _, g := range w.groups {
		for _, list := range [...][]uint64{g.conf.Voters, g.conf.Outgoing, g.wire.conf.Voters, g.wire.conf.Outgoing} {
			for _, id := range list {
				if w.machineOf(id) == nil {
					return true
				}
			}
		}
	}
	return false
}

// staying is how many of set nobody has begun to take out of the cluster.
func (w *World) staying(set []uint64) (n int) {
	for _, id := range set {
		if w.newest == nil || w.newest.Active(id) {
			n++
		}
	}
	return n
}

// drainTakes is how long a command to drain may be on its way.
const drainTakes = 3 * second

// mayWipe: no group has lost another voter that is still counted (a committed entry may then be on
// one living disk only), and each that m is part of, or is to be, has a quorum without it: a set of
// two is never whole again without the one that it lost, nor one that is about to become one of
// two, because the third is being taken out.
func (w *World) mayWipe(m *machine) bool {
	if w.lostVoter() || w.drained != 0 && w.now < w.drained+drainTakes {
		return false
	}
	for _, g := range w.groups {
		// The newest membership may be in force and not yet committed, and the map may want
		// another.
		sets := [][]uint64{g.conf.Voters, g.wire.conf.Voters, g.wire.conf.Outgoing, nil}
		if w.newest != nil {
			sets[3] = w.newest.Set(g.id)
		}
		part := g.conf.Member(m.id)
		for _, set := range sets {
			part = part || slices.Contains(set, m.id)
		}
		for _, set := range sets {
			if part && len(set) > 0 && w.staying(set) < 3 {
				return false
			}
		}
	}
	return true
}

// wipeOne loses a disk.
func (w *World) wipeOne() {
	m := w.any()
	if m.id == 0 || !w.mayWipe(m) {
		return
	}
	w.trace("%s: disk wiped", m)
	m.wipe()
	w.after(w.between(10*millisecond, 2*second), m.join)
}

// churn is what operators do: take nodes out, change their minds, put machines in.
func (w *World) churn() {
	m, by := w.any(), w.any()
	if !by.running() {
		return
	}
	switch {
	case m.id == 0 && m.incarnation == 0 && !m.joining:
		m.joining = true
		m.join()
	case m.id == 0:
	case by.place.m.Active(m.id):
		active := 0
		for i := range by.place.m.Nodes {
			if by.place.m.Nodes[i].State == place.Active {
				active++
			}
		}
		if w.swarm.operated && (active <= place.Replicas || w.drained != 0) {
			return // fewer than three nodes cannot spare a disk
		}
		if active > 1 && !w.lostVoter() { // nobody takes out a second one of three knowingly
			w.drained = w.now
			by.command(&place.Drain{ID: m.id})
		}
	default:
		by.command(&place.Undrain{ID: m.id})
	}
}
