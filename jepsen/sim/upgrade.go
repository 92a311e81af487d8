package sim

import (
	"math/rand/v2"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// Every world begins with the first rules for windows, and gets the newest while it runs. Where the
// cluster is orchestrated, its machines run an older build at first and are upgraded one after the
// other. Their code is that of today all the same: what an older build could not read is noticed by
// checkBuild.

var (
	raiseCommand  = state.EncodeRaiseRules(nil, state.NewestRules)
	raiseIdentity = identity(raiseCommand)
)

// startUpgrade plans it. It draws from numbers of its own.
func (w *World) startUpgrade() {
	rng := rand.New(rand.NewPCG(w.cfg.Seed, 0x0bd))
	begin := rng.Int64N(w.swarm.quiet + w.swarm.stormy/2)
	if rng.IntN(3) == 0 {
		begin = 0
	}
	if !w.swarm.orchestrated {
		w.after(begin, w.raiseEverywhere)
		return
	}
	for _, i := range rng.Perm(len(w.machines)) {
		m := w.machines[i]
		m.older = begin > 0
		w.after(begin, m.upgrade)
		begin += rng.Int64N(4 * second)
	}
}

// upgrade replaces the build.
func (m *machine) upgrade() {
	if !m.older {
		return
	}
	if m.w.forgetful != nil {
		m.w.after(100*millisecond, m.upgrade)
		return
	}
	if m.running() {
		m.shutDown()
	}
	if m.up() { // it stands still
		m.crash("upgrade")
	}
	m.older = false
	m.w.trace("%s is upgraded", m.name)
}

// newestRules are those that the machine's build knows.
func (m *machine) newestRules() uint32 {
	if m.older {
		return state.RulesFirst
	}
	return state.NewestRules
}

// agree raises the rules of the map, on the coordinator, when all members know them.
func (m *machine) agree() {
	w := m.w
	next, _ := place.Agree(m.place.m, m.newestRules(), func(id uint64) place.Word {
		other := w.machineOf(id)
		if other == nil || other != m && !(other.running() && w.net.passes(m, other, laneControl) && w.net.passes(other, m, laneControl)) {
			return place.Word{}
		}
		return place.Word{Heard: true, Newest: other.newestRules()}
	})
	if next != nil {
		m.command(next)
	}
}

// raise proposes the newest rules to a shard that m leads.
func (m *machine) raise(group uint32) {
	if group >= m.w.firstControl || m.node == nil || m.node.Rules(group) >= state.NewestRules {
		return
	}
	r := shard.AcquireRequest()
	r.Cmd = append(r.Cmd[:0], raiseCommand...)
	r.Done = func(*shard.Request) {}
	m.guard("raise", func() { m.node.Submit(group, r) })
	m.wake()
}

// raiseEverywhere raises the rules in a world without a coordinator.
func (w *World) raiseEverywhere() {
	missing := false
	for _, g := range w.groups {
		if g.id < w.firstControl && g.rules < state.NewestRules {
			missing = true
			if m := w.leaderOf(g.id); m != nil {
				m.raise(g.id)
			}
		}
	}
	if missing {
		w.after(stepEvery, w.raiseEverywhere)
	}
}

// raised is told of each committed command that raises the rules of a shard.
func (w *World) raised(g *truth, index uint64) {
	if g.rules < state.NewestRules {
		g.rules, g.raised = state.NewestRules, index
		w.count.Raised++
	}
}

// checkOlder returns whether m could read its state if its build were what it says.
func (m *machine) checkOlder() bool {
	if !m.older {
		return true
	}
	for _, g := range m.w.groups {
		if g.id < m.w.firstControl && m.node.Rules(g.id) > 0 {
			return false
		}
	}
	return m.place.m.Rules == 0
}

// checkBuild is told of every entry that m applies.
func (m *machine) checkBuild(group uint32, e *raft.Entry) {
	if !m.older || e.Kind != raft.KindNormal {
		return
	}
	if m.place.m.Departed(m.id) {
		m.older = false // it has applied its own removal, so nothing depends on its build any more
		return
	}
	known := false
	if group >= m.w.firstControl {
		c, err := place.Decode(e.Data)
		j, join := c.(*place.Join)
		r, raise := c.(*place.RaiseRules)
		if raise && r.NextID <= m.id {
			// It joined after the coordinator had looked. The command changes nothing, but an older
			// build does not know it, and has to be replaced.
			m.w.trace("%s has joined with an older build while the others raised the rules", m)
			m.older = false
			return
		}
		known = err == nil && !raise && !(join && j.Rules > 0)
	} else {
		o := m.w.ops[identity(e.Data)]
		known = o != nil && o.rules() == state.RulesFirst
	}
	if !known {
		m.w.violate("%s runs an older build, which stops at entry %d of group %d", m, e.Index, group)
	}
}
