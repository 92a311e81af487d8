package sim

import (
	"math/rand/v2"
	"slices"

	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/wal/walfs"
)

// Some worlds have a disk that loses what it had synced: a machine starts with an older state of
// its disk. No cluster survives that together with another fault, because a voter that has
// forgotten its votes and entries may elect a leader without them. So the other faults wait until
// each group has either taken the vote from the replica, or has it whole again. Then they may come
// at any moment of the repair.

// drawLoss makes one orchestrated world of four lose what disks have synced, or every world. It
// draws from numbers of its own, as drawTail does.
func drawLoss(seed uint64, always bool, s *swarm) {
	rng := rand.New(rand.NewPCG(seed, 0x1057))
	if !always && (!s.orchestrated || rng.IntN(4) > 0) {
		return
	}
	s.orchestrated = true
	s.lose = second
	s.calmDown()
}

// calmDown leaves moments without any fault, which the loss of synced data has to wait for.
func (s *swarm) calmDown() {
	for _, mean := range []*int64{&s.crash, &s.powerCut, &s.pause, &s.partition, &s.diskHang, &s.diskSlow, &s.diskFull, &s.diskError, &s.wipe} {
		*mean *= 3
	}
	s.net.tail, s.net.loss = 0, min(s.net.loss, 10) // elections come from faults alone
	s.net.delay = min(s.net.delay, millisecond)
	s.diskDelay, s.longPauses = min(s.diskDelay, 2*millisecond), false
}

// lossesMax is how many losses a disk may have: fewer than those after which the product gives up.
const lossesMax = 3

// owed is the end of a log as it was when its disk lost it.
type owed struct {
	by    *machine
	group *truth
	last  uint64
}

// loseSynced keeps the state of a disk, and has the machine start from it a little later.
func (w *World) loseSynced() {
	m := w.any()
	if !m.up() || m.full || !w.spares(m) {
		return
	}
	disk := m.disk
	old := disk.mem.Crash(w.rng, walfs.CrashOptions{})
	until := w.now + 2*second
	var try func()
	try = func() {
		if m.disk != disk || w.now > until {
			return
		}
		if !w.quietFor(m) || slices.ContainsFunc(w.groups, func(g *truth) bool { return m.node.Leads(g.id) }) {
			w.after(20*millisecond, try)
			return
		}
		m.hurry = true
		w.setBack(m, old)
		w.recover()
	}
	w.after(w.between(10*millisecond, second), try)
}

// setBack crashes a machine, and has it start from an older state of its disk.
func (w *World) setBack(m *machine, old *walfs.Mem) {
	var st shard.MemberStatus
	for _, g := range w.groups {
		m.node.Member(g.id, &st)
		w.exposed = append(w.exposed, owed{m, g, st.Last})
	}
	m.losses++
	w.count.Losses++
	w.forgetful = m
	m.crash("its disk loses what it synced")
	for _, o := range w.machines { // as broken connections tell them
		if o.running() {
			o.guard("unreachable", func() { o.node.Unreachable(m.id) })
			o.wake()
		}
	}
	m.disk.mem = old
}

// quietFor reports whether nothing else is wrong while m loses its disk's last writes: everybody
// runs and hears the others, and each group has a leader that stays.
func (w *World) quietFor(m *machine) bool {
	if w.calm || w.forgetful != nil || m.losses == lossesMax || w.lostVoter() || slices.Max(w.net.slow) > 0 || slices.Contains(w.net.cut, true) || slices.ContainsFunc(w.net.only, func(l int8) bool { return l >= 0 }) {
		return false
	}
	for _, o := range w.machines {
		well := o.running() && w.now >= o.diskUntil && o.diskDelay == w.swarm.diskDelay && o.disk.failAt == 0 &&
			!o.full && !o.diskErrors && !o.mute && w.now > o.freedAt+noticed && w.now > o.bootedAt+second
		if o.id != 0 && !well {
			return false
		}
	}
	var st shard.MemberStatus
	for _, g := range w.groups {
		l := w.leaderOf(g.id)
		if l == nil {
			return false
		}
		l.node.Member(g.id, &st)
		if st.Role != raft.Leader || !st.ConfCommitted || st.Conf.Joint() || st.Transferee != 0 {
			return false
		}
	}
	return !w.outdated(m) && w.spares(m)
}

// outdated reports whether a machine that is no member of a group any more does not know it yet,
// and counts on m's vote. It was away when it was taken out. Together with m, which may forget that
// as well, it could lead the group as it was.
func (w *World) outdated(m *machine) bool {
	var st shard.MemberStatus
	for _, g := range w.groups {
		for _, o := range w.machines {
			if o == m || !o.running() || g.conf.Member(o.id) {
				continue
			}
			if o.node.Member(g.id, &st); st.Conf.Voter(m.id) {
				return true
			}
		}
	}
	return false
}

// spares reports whether each group has two more voters than m. If not, another disk is being
// mended, or m may lead alone, also when it starts from the state of now later.
func (w *World) spares(m *machine) bool {
	var st shard.MemberStatus
	for _, g := range w.groups {
		m.node.Member(g.id, &st)
		for _, c := range [...]*raft.Conf{&st.Conf, &g.conf} {
			if c.Voter(m.id) && (len(c.Voters) < 3 || c.Joint()) {
				return false
			}
		}
	}
	return true
}

// recover looks for the moment when nothing hangs any more on what the disk lost.
func (w *World) recover() {
	w.exposed = slices.DeleteFunc(w.exposed, func(o owed) bool {
		m := o.by
		if !o.group.conf.Voter(m.id) {
			return true
		}
		var st shard.MemberStatus
		if m.running() {
			m.node.Member(o.group.id, &st)
		}
		// Not the end of its log, where older entries may stand in the place of the lost ones.
		return st.Commit >= o.last && !st.Stopped
	})
	if len(w.exposed) == 0 {
		w.trace("nothing hangs on what %s lost", w.forgetful)
		w.forgetful = nil
		return
	}
	w.after(millisecond, w.recover)
}

// rebuild asks the leaders for the replicas that this machine's disk lost entries of, as the
// product's shell does.
func (m *machine) rebuild() {
	var waiting []uint32
	m.guard("losses", func() {
		var err error
		if waiting, err = m.node.Losses(); err != nil {
			m.w.trace("%s cannot note what it lost: %v", m, err)
		}
	})
	for _, group := range waiting {
		m.askLeader(group, func(l *machine, st *shard.MemberStatus) (answer func()) {
			view := steer.MemberView(st)
			if !view.New(m.id) {
				// Without a round: a leader that was replaced cannot commit the change.
				l.shell.leads.NoteLoss(steer.Loss{Group: group, ID: m.id, Term: st.Term})
				return nil
			}
			term, last := st.Term, st.Last
			return func() {
				m.guard("rebuild", func() {
					err := m.node.Rebuild(group, l.id, term, last)
					m.w.trace("%s begins %d again: %v", m, group, err)
					m.w.count.Rebuilt++
				})
				m.wake()
			}
		})
	}
}
