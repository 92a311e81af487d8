package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/wal/walfs"
)

// Some worlds have an operator who knows nothing but the readiness of the nodes. Whenever all are
// ready, it wipes, restores or restarts the next one, in the middle of the other faults. In these
// worlds only one clock is ever wrong, and no context may expire early.

const (
	// longTTL, in seconds, is longer than a run, and shorter than most errors of a clock.
	longTTL = 900
	// restoreTakes is long enough for a leader without a quorum to step down.
	restoreTakes = 2 * second
)

// drawOperator gives every second orchestrated world an operator, and every third world bad links.
// It draws from numbers of its own, as drawTail does.
func drawOperator(seed uint64, s *swarm) {
	rng := rand.New(rand.NewPCG(seed, 0x09e7))
	if rng.IntN(3) == 0 {
		s.link = 8 * second
	}
	if !s.orchestrated {
		return // elections without the wait after a start find more bugs of raft
	}
	s.rejoinTicks = shard.DefaultRejoinTicks
	if s.lose != 0 || rng.IntN(2) == 0 {
		return
	}
	s.calmDown()
	s.operated, s.stormy, s.clock = true, 40*second, 2*second
	s.think = max(s.think, 20*millisecond)
	s.wipe = 0       // only the operator loses disks
	s.net.replay = 0 // no connection outlives the restore of a disk
	s.aimed = min(s.aimed, 20)
}

// checkDate reports a command that the one wrong clock has dated before the run began. The early
// expiry itself is too rare to wait for, since the next write renews the context. Late dates are
// allowed: nodes choose them while no majority agrees.
func (w *World) checkDate(g *truth, e *raft.Entry) {
	if !w.swarm.operated {
		return
	}
	date := timeOf(e.Data)
	if date < epochMs && !shard.ClocksAgree(date, epochMs) {
		w.violate("group %d: one wrong clock has dated entry %d at %d ms before the run", g.id, e.Index, epochMs-date)
	}
}

// operator goes from node to node.
type operator struct {
	w    *World
	turn int
}

// members returns the machines that have a name in the newest map.
func (w *World) members() (list []*machine) {
	pm := w.newest
	if pm == nil {
		pm = w.founders.Map()
	}
	for _, m := range w.machines {
		if pm.ByName(m.name) != nil {
			list = append(list, m)
		}
	}
	return list
}

// notReady names a member that is not ready.
func (w *World) notReady() string {
	for _, m := range w.members() {
		if ready, why := m.ready(); !ready {
			return fmt.Sprintf("%s is not ready (%s)", m, why)
		}
	}
	return ""
}

func (o *operator) step() {
	w := o.w
	if w.calm {
		return
	}
	if w.notReady() != "" {
		w.after(20*millisecond, o.step)
		return
	}
	members := w.members()
	o.turn++
	m := members[o.turn%len(members)]
	w.count.Operations++
	switch w.rng.IntN(4) {
	case 0:
		w.restartUnderStaleName(m, members[(o.turn+2)%len(members)], w.between(0, 4*second))
	case 1:
		victims := []*machine{m, members[(o.turn+1)%len(members)]}
		o.restore(victims[:1+w.rng.IntN(2)])
		return
	default:
		w.trace("%s: the operator replaces its disk", m)
		m.wipe()
		w.after(w.between(10*millisecond, second), m.join)
	}
	w.after(millisecond, o.step)
}

// restore takes volume snapshots of the victims, and starts them from those a little later.
func (o *operator) restore(victims []*machine) {
	w := o.w
	var copies []*walfs.Mem
	for _, m := range victims {
		copies = append(copies, m.disk.mem.Crash(w.rng, walfs.CrashOptions{}))
	}
	wiped, until := w.count.Wiped, w.now+3*second
	unusable := slices.ContainsFunc(victims, func(m *machine) bool { return m.full || !w.spares(m) })
	var try func()
	try = func() {
		switch {
		case unusable || w.now > until || w.count.Wiped != wiped:
			// A copy from before a node was removed may not know the intact replica.
		case w.notReady() != "" || !w.survivesRestoreOf(victims):
			w.after(10*millisecond, try)
			return
		default:
			for i, m := range victims {
				m.offUntil = w.now + restoreTakes + w.rng.Int64N(200*millisecond)
				w.setBack(m, copies[i])
				w.count.Restored++
			}
			w.recover()
		}
		o.step()
	}
	w.after(w.between(100*millisecond, second), try)
}

// survivesRestoreOf reports whether each group has a reachable voter besides the victims that has
// everything. The other faults wait until the victims have it again (lose.go).
func (w *World) survivesRestoreOf(victims []*machine) bool {
	if slices.ContainsFunc(victims, func(m *machine) bool { return !w.quietFor(m) }) {
		return false
	}
	for _, g := range w.groups {
		var leader, st shard.MemberStatus
		w.leaderOf(g.id).node.Member(g.id, &leader)
		intact := slices.ContainsFunc(w.machines, func(m *machine) bool {
			if slices.Contains(victims, m) || !g.conf.Voter(m.id) {
				return false
			}
			m.node.Member(g.id, &st)
			return st.Term == leader.Term && st.Commit >= leader.Last
		})
		if !intact {
			return false
		}
	}
	return true
}
