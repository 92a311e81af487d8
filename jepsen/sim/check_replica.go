package sim

import (
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// startChecks compares replicas with the model now and then.
func (w *World) startChecks() {
	every := int64(100 * millisecond)
	if w.cfg.Light {
		every = second
	}
	var check func()
	check = func() {
		w.checkReplicas(false)
		w.after(every, check)
	}
	w.after(every, check)
}

// checkReplicas compares what every process has of every context with the model: what it has not seen yet, or all.
func (w *World) checkReplicas(all bool) {
	var v state.View
	for _, m := range w.machines {
		if !m.up() {
			continue
		}
		if !m.checkOlder() {
			w.violate("%s runs an older build, and a snapshot has given it newer rules", m)
			return
		}
		for i, ctx := range w.model.contexts {
			c, l, err := ctx.lookup(m, &v)
			if err != nil {
				w.violate("replica: %v", err)
				return
			}
			if c == nil {
				continue
			}
			seen := &m.verified[i]
			if seen.ctx != c || all { // the first time, or a snapshot has replaced the machine
				*seen = verified{ctx: c}
			}
			if err := ctx.check(m.node, &v, l, seen.seq+1); err != nil {
				w.violate("replica on %s: %v", m, err)
				return
			}
			seen.seq = v.Last
			if err := w.checkState(m, ctx, &v, l, seen); err != nil {
				w.violate("replica on %s: %v", m, err)
				return
			}
		}
		if g := w.groups[w.rng.IntN(len(w.groups))]; g.id < w.firstControl && (all || w.rng.IntN(4) == 0) {
			if err := w.checkList(m, g.id); err != nil {
				w.violate("replica on %s: %v", m, err)
				return
			}
		}
		if w.odd != nil {
			if err := w.odd.check(m); err != nil {
				w.violate("replica on %s: %v", m, err)
				return
			}
		}
		m.checkStats()
	}
}

// checkStats looks at what a node says about itself.
func (m *machine) checkStats() {
	w := m.w
	var s shard.Stats
	m.node.Stats(&s)
	m.checkParts(&s)
	for _, f := range m.node.Faults() {
		w.violate("%s: %v\n%s", m, &f, f.Stack)
	}
	if s.InvalidMessages > 0 {
		w.violate("%s was told what no correct node says", m)
	}
	if s.Lost > 0 && m.losses == 0 {
		w.violate("%s misses entries that its disk has never lost", m)
	}
	if s.Diverged > s.Lost {
		w.violate("%s stopped a group: its history and another node's contradict one another", m)
	}
	if s.InflightBytes < 0 || s.InflightBytes > inflightBytes {
		w.violate("%s has %d bytes of commands under way, its limit is %d", m, s.InflightBytes, inflightBytes)
	}
}
