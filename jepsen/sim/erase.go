package sim

import (
	"encoding/binary"

	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// The cluster's shell, as far as it purges: leaders propose to purge contexts whose time to live is
// over, ask the members of their shards how far they are with erasing, and write that to the log.

// upkeep is a command of the shell that a shard may have committed.
type upkeep struct {
	expired *modelContext // the context to purge; nil: it is a report
	done    uint64        // of a report: purges up to this entry are done everywhere
}

// offErased is where state.EncodeErased has the index up to which purges are done.
const offErased = 20

const eraseEvery = 500 * millisecond

// startErasing begins that, in worlds with purges.
func (w *World) startErasing() {
	if w.swarm.purge == 0 && w.odd == nil && !w.swarm.operated {
		return
	}
	var step func()
	step = func() {
		for _, g := range w.groups {
			if m := w.leaderOf(g.id); m != nil && g.id < w.firstControl && g.rules >= state.RulesUnits {
				m.expire(g.id)
				m.reportErased(g.id)
			}
		}
		w.after(eraseEvery, step)
	}
	w.after(eraseEvery, step)
}

// propose gives a shard that m leads a command of the shell.
func (m *machine) propose(group uint32, cmd []byte, what upkeep) {
	if m.node == nil {
		return
	}
	m.w.upkeep[identity(cmd)] = what
	r := shard.AcquireRequest()
	r.Cmd = append(r.Cmd[:0], cmd...)
	r.Done = func(*shard.Request) {}
	m.guard("propose", func() { m.node.Submit(group, r) })
	m.wake()
}

func (m *machine) expire(group uint32) {
	var ids [][]byte
	m.guard("expire", func() { ids = m.node.Expired(group, 10) })
	for _, ctx := range m.w.model.contexts {
		for _, id := range ids {
			if string(id) == string(ctx.id) {
				m.propose(group, state.EncodePurgeExpired(nil, id), upkeep{expired: ctx})
			}
		}
	}
}

// reportErased asks the members that m can reach.
func (m *machine) reportErased(group uint32) {
	if m.node == nil || !m.node.Unerased(group) {
		return
	}
	cmd := m.node.AppendErased(nil, group, func(id uint64) (clean uint64) {
		o := m.w.machineOf(id)
		if o == m || o != nil && o.running() && m.w.net.passes(m, o, laneControl) && m.w.net.passes(o, m, laneControl) {
			_, clean = o.node.Purges(group)
		}
		return clean
	})
	if len(cmd) == 0 {
		return
	}
	m.propose(group, cmd, upkeep{done: binary.LittleEndian.Uint64(cmd[offErased:])})
}

// erased runs a committed command of the shell. It returns false if nobody has proposed it.
func (w *World) erased(g *truth, e *raft.Entry) bool {
	what, known := w.upkeep[identity(e.Data)]
	if !known {
		return false
	}
	if ctx := what.expired; ctx != nil {
		ctx.touched = append(ctx.touched, e.Index)
		if ctx.created() && ctx.ttl > 0 && max(ctx.updated, ctx.renewed)+1000*int64(ctx.ttl) <= timeOf(e.Data) {
			if ctx.ttl == longTTL && w.now < longTTL*second {
				w.violate("context %s expires early: one wrong clock has dated its write or its purge", ctx.id)
			}
			w.count.Expired++
			ctx.expired = true
			ctx.endLife(e.Index)
		}
		ctx.list(e.Index)
		return true
	}
	w.erasedMessages(g, what.done)
	for _, ctx := range w.model.contexts {
		for _, l := range ctx.lives {
			if ctx.shard == g.id && l.until > 0 && l.until <= what.done && !l.gone {
				l.gone = true
				w.count.Erased++
				w.searchDisks(g, l.writers, ctx.indexEntry(l), false)
			}
		}
	}
	return true
}
