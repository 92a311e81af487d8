package sim

import (
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// The simulated counterpart of package cluster. It decides nothing: it gives package steer the
// virtual time and the simulated network, and carries out the results.

const (
	stepEvery = 300 * millisecond
	liveFor   = 1500 * millisecond // a node is alive that was heard of so recently
	// grace is how long a node may be down before it is replaced.
	grace = 4 * time.Second
)

// shell is the state of package steer in one process.
type shell struct {
	health      steer.Health
	view        *steer.View
	probing     map[uint64]bool // by id; looked up only
	readiness   steer.Readiness
	phase       steer.Phase
	leads       steer.Leads
	coordinator steer.Coordinator
}

// startShell begins the shell of a new process.
func (m *machine) startShell() {
	// Processes are short-lived here, so they wait less than the server's.
	pace := steer.DefaultPace()
	pace.SettleIn, pace.SpreadAfter, pace.ForgetAfter = time.Second/2, 2*time.Second, 2*time.Second
	m.shell = &shell{
		health:      steer.Health{ID: m.id, Zone: m.zone()},
		probing:     map[uint64]bool{},
		leads:       steer.Leads{Pace: pace, Logf: func(event string, kv ...any) { m.w.trace("%s: %s %v", m, event, kv) }},
		coordinator: steer.Coordinator{Pace: pace, Grace: grace},
	}
	clear(m.heard)
	m.assess()
	m.scheduleShell()
}

func (m *machine) scheduleShell() {
	m.in(m.w.between(stepEvery/3, stepEvery), func() {
		m.stepShell()
		if m.node != nil {
			m.scheduleShell()
		}
	})
}

func (m *machine) uptime() time.Duration { return time.Duration(m.w.now-m.bootedAt) * time.Microsecond }

func (m *machine) live(id uint64) bool {
	at, heard := m.heard[id]
	return id == m.id || heard && m.w.now-at < liveFor
}

func (m *machine) known() *steer.Node {
	return &steer.Node{
		ID: m.id, Store: m.node, Map: m.place.m.Clone(), View: m.shell.view,
		Live: m.live, Faulty: func(uint64, uint32) bool { return false },
	}
}

// ready is the result of the machine's readiness probe.
func (m *machine) ready() (bool, string) {
	if !m.running() {
		return false, "no response"
	}
	return m.known().Ready(m.shell.phase)
}

// stepShell runs each loop of the shell once. The power may fail in any of them.
func (m *machine) stepShell() {
	if m.place.m.Departed(m.id) {
		m.w.trace("%s is removed", m)
		m.retire()
		return
	}
	for _, step := range []func(){m.assess, m.probePeers, m.watchReadiness, m.coordinate, m.rebuild, m.moveOut, m.lead} {
		if m.node != nil {
			m.guard("shell", step)
		}
	}
	m.wake()
}

func (m *machine) assess() {
	s := m.shell
	view := s.health.Assess(m.uptime(), m.place.m, m.live, steer.LocalOf(m.node))
	m.node.SetClusterTime(view.Time.ClusterTime)
	m.node.SetDiskPlan(view.Disk)
	if s.view != nil && s.view.IsFit(m.id) && !view.IsFit(m.id) {
		m.w.count.Unfit++
		m.w.trace("%s is unfit: %s", m, view.Of(m.id).Reason)
	}
	s.view = view
}

func (m *machine) probePeers() {
	for _, x := range m.place.m.Nodes {
		if x.Member() && x.ID != m.id && !m.shell.probing[x.ID] {
			m.probe(x.ID)
		}
	}
}

// probe exchanges notes with node id.
func (m *machine) probe(id uint64) {
	w, s, self, sent := m.w, m.shell, m.id, m.uptime()
	to := w.machineOf(id)
	if to == nil || !to.up() || !w.net.connects(m, to) {
		s.health.Failed(sent, id)
		return
	}
	s.probing[id] = true
	waiting := true
	m.in(steer.ProbeTimeout.Microseconds(), func() {
		if waiting {
			waiting, s.probing[id] = false, false
			s.health.Failed(m.uptime(), id)
		}
	})
	request := s.health.NoteFor(sent, id)
	to.in(w.net.latency(m, to), func() {
		to.heard[self] = w.now
		to.shell.health.Heard(to.uptime(), self, request)
		response := to.shell.health.NoteFor(to.uptime(), self)
		m.in(w.net.latency(to, m), func() {
			if !waiting || m.shell != s {
				return
			}
			waiting, s.probing[id] = false, false
			m.heard[id] = w.now
			if s.health.Responded(m.uptime(), sent, id, response) {
				m.assess()
			}
		})
	})
}

// collect returns the reports of the leaders that this machine reaches.
func (m *machine) collect() *steer.Reports {
	w, pm := m.w, m.place.m
	all := new(steer.Reports)
	// The shards that this run does not use are always as the map wants them.
	for group := uint32(w.swarm.shards); group < place.Shards; group++ {
		r := &all[group]
		*r = steer.Report{Leader: m.id, MapVersion: pm.Version, Settled: true}
		for _, id := range pm.Set(group) {
			r.Members = append(r.Members, steer.MemberReport{ID: id})
		}
	}
	var st shard.MemberStatus
	for _, g := range w.groups {
		for _, o := range w.machines {
			if !o.running() || o != m && !w.net.connects(m, o) || !o.node.Leads(g.id) {
				continue
			}
			o.guard("report", func() {
				o.node.Member(g.id, &st)
				all.Add(g.id, steer.ReportOf(o.place.m, &st))
			})
			o.wake()
		}
	}
	return all
}

func (m *machine) watchReadiness() {
	m.shell.phase = m.shell.readiness.Tick(m.uptime(), m.known(), m.collect)
}

func (m *machine) coordinate() {
	if place.Coordinator(m.place.m, m.live) == m.id {
		m.agree()
	}
	moves, drained := m.shell.coordinator.Plan(m.uptime(), m.known(), m.collect)
	for i := range moves {
		m.command(&moves[i].SetReplicas)
	}
	for _, x := range drained {
		m.command(&place.Remove{ID: x.ID})
	}
}

func (m *machine) lead() {
	_, transfers := m.shell.leads.Tick(m.uptime(), m.known())
	m.w.count.Balanced += transfers
	for _, g := range m.w.groups {
		if m.node != nil && m.node.Leads(g.id) && m.place.m.Rules > 0 {
			m.raise(g.id)
		}
	}
}

// moveOut drops unwanted replicas whose leader confirms that. Its response may be old on arrival.
func (m *machine) moveOut() {
	known := m.known()
	for _, group := range m.shell.coordinator.Unwanted(m.uptime(), known, m.node.Status().Groups) {
		m.askLeader(group, func(l *machine, st *shard.MemberStatus) (answer func()) {
			if st.Conf.Member(m.id) || l.place.m.Version < known.Map.Version {
				return nil
			}
			return func() { m.forget(group) }
		})
	}
	if err := m.node.KeepHealed(); err != nil {
		m.w.trace("%s cannot keep that it has healed: %v", m, err)
	}
}

// askLeader has a group's leader look at its committed membership. If look returns an answer, and a
// round shows that the leader led for sure then, this machine gets the answer.
func (m *machine) askLeader(group uint32, look func(l *machine, st *shard.MemberStatus) (answer func())) {
	w, life := m.w, m.life
	l := w.leaderOf(group)
	if l == nil || !w.net.passes(m, l, laneData) {
		return
	}
	l.in(w.rng.Int64N(w.net.opt.delay), func() {
		var st shard.MemberStatus
		l.guard("members", func() { l.node.Member(group, &st) })
		if l.node == nil || st.Role != raft.Leader || !st.ConfCommitted {
			return
		}
		answer := look(l, &st)
		if answer == nil {
			return
		}
		lives := l.life
		l.guard("members", func() {
			l.node.SubmitBarrier(group, func(_ uint64, code state.Code) {
				if id, term := l.node.Leader(group); code != state.CodeOK || l.life != lives || id != l.id || term != st.Term {
					return
				}
				w.after(w.rng.Int64N(w.net.opt.delay), func() {
					if m.life == life {
						m.in(0, answer)
					}
				})
			})
		})
		l.wake()
	})
}

func (m *machine) forget(group uint32) {
	var err error
	m.guard("forget", func() { err = m.node.Forget(group) })
	m.w.trace("%s forgets %d: %v", m, group, err)
	if err == nil {
		m.w.count.Forgotten++
	}
	// The log goes before the snapshots: where those cannot be removed, there is an error, and the
	// group has begun anew.
	if m.node != nil && m.node.Applied(group) == 0 {
		delete(m.appliedTo, group)
	}
	m.wake()
}

// command gives the placement group a command, wherever its leader is. It may be lost: whoever
// wants it asks again.
func (m *machine) command(c place.Command) {
	w := m.w
	cmd, err := place.Append(nil, c)
	if err != nil {
		w.violate("placement command %+v: %v", c, err)
		return
	}
	var to *machine
	if m.node != nil {
		if id, _ := m.node.Leader(shard.PlacementGroup); id != 0 {
			to = w.machineOf(id)
		}
	} else {
		to = w.leaderOf(shard.PlacementGroup)
	}
	if to == nil || to != m && !w.net.passes(m, to, laneData) {
		return
	}
	w.trace("%s commands %T %+v", m, c, c)
	to.in(w.rng.Int64N(w.net.opt.delay), func() {
		r := shard.AcquireRequest()
		r.Cmd = append(r.Cmd[:0], cmd...)
		r.Done = func(*shard.Request) {}
		to.guard("command", func() { to.node.Submit(shard.PlacementGroup, r) })
		to.wake()
	})
}
