package shard

import (
	"fmt"
	"hash/crc32"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// stepped is a cluster without a goroutine: everything that happens is drawn from one seed.
type stepped struct {
	t     *testing.T
	rng   *rand.Rand
	ids   []uint64
	disks map[uint64]*walfs.Mem
	nodes map[uint64]*Node
	lives map[uint64]uint64
	ms    int64          // time as it passes
	wall  int64          // what the wall clocks add to it
	wire  []raft.Message // on its way
	snaps []raft.Message // snapshots to be sent
	trace uint32         // checksum of all that was sent: equal runs send equal messages
	loss  int            // of 100 messages
	keep  int            // options of the crashes
	seen  struct{ installed, crashes, lost int }
	tune  func(o *Options)
	rules uint32 // the state machine version at which clients write
}

func newStepped(t *testing.T, seed uint64, voters int) *stepped {
	s := &stepped{
		t: t, rng: rand.New(rand.NewPCG(seed, 77)), ms: 1_700_000_000_000, lives: map[uint64]uint64{},
		disks: map[uint64]*walfs.Mem{}, nodes: map[uint64]*Node{}, rules: state.NewestRules,
	}
	for id := uint64(1); id <= uint64(voters); id++ {
		s.ids = append(s.ids, id)
		s.disks[id] = walfs.NewMem()
	}
	return s
}

// steppedLink is the transport of one life of a node.
type steppedLink struct {
	s        *stepped
	from, of uint64
}

func (l *steppedLink) alive() bool { return l.s.lives[l.from] == l.of }

func (l *steppedLink) Send(msgs []raft.Message) {
	if !l.alive() {
		return
	}
	for _, m := range msgs {
		m.Entries = slices.Clone(m.Entries)
		l.s.trace = crc32.Update(l.s.trace, crc32.MakeTable(crc32.Castagnoli), fmt.Append(nil, m.Type, m.Group, m.From, m.To, m.Term, m.Index, m.LogTerm, m.Commit, m.Round, len(m.Entries)))
		l.s.wire = append(l.s.wire, m)
	}
}

func (l *steppedLink) SendSnapshot(m raft.Message) { l.s.snaps = append(l.s.snaps, m) }

func (s *stepped) start(id uint64) {
	s.t.Helper()
	s.lives[id]++
	o := testOptions(s.disks[id])
	o.ID, o.Manual = id, true
	o.Genesis = func(group uint32) raft.Conf {
		if group%64 != 0 { // four shards and the placement group are enough to show everything
			return raft.Conf{}
		}
		return raft.Conf{Voters: slices.Clone(s.ids)}
	}
	o.Transport = &steppedLink{s, id, s.lives[id]}
	o.NowMs = func() int64 { return s.ms + s.wall }
	o.Nanos = func() int64 { return s.ms * int64(time.Millisecond) }
	seeds := rand.New(rand.NewPCG(s.rng.Uint64(), id))
	o.Rand = seeds.Uint64
	o.Fatal = func(err error) { s.t.Errorf("node %d: fatal: %v", id, err) }
	if s.tune != nil {
		s.tune(&o)
	}
	n, err := Open(o)
	require.NoError(s.t, err, "node %d, life %d", id, s.lives[id])
	s.nodes[id] = n
}

// crash is power loss: nobody closes anything.
func (s *stepped) crash(id uint64) {
	s.seen.crashes++
	s.lives[id]++
	s.nodes[id] = nil
	s.disks[id] = s.disks[id].Crash(s.rng, walfs.CrashOptions{Keep: s.keep, Tear: 50})
}

// step does one thing.
func (s *stepped) step() {
	id := s.ids[s.rng.IntN(len(s.ids))]
	n := s.nodes[id]
	switch k := s.rng.IntN(20); {
	case k < 8 && len(s.wire) > 0:
		i := s.rng.IntN(min(len(s.wire), 4)) // a little out of order
		m := s.wire[i]
		s.wire = slices.Delete(s.wire, i, i+1)
		if to := s.nodes[m.To]; to != nil && s.rng.IntN(100) >= s.loss {
			to.Deliver(m.From, []raft.Message{m})
		}
	case k == 8 && len(s.snaps) > 0:
		m := s.snaps[0]
		s.snaps = s.snaps[1:]
		s.snapshot(m)
	case n == nil:
	case k < 13:
		n.StepLoops()
	case k < 17:
		n.StepWAL()
	case k == 17:
		n.StepSnapshots()
	case k == 18 && s.rng.IntN(4) == 0:
		s.ms += 50
		for _, id := range s.ids {
			if n := s.nodes[id]; n != nil {
				n.TickAll()
			}
		}
	}
}

func (s *stepped) snapshot(m raft.Message) {
	from, to := s.nodes[m.From], s.nodes[m.To]
	if from == nil {
		return
	}
	ok := false
	if meta, _, r, err := from.OpenSnapshot(m.Group, m.Snapshot.Index, m.Term); err == nil {
		if to != nil {
			m.Snapshot = &meta
			ok = to.ReceiveSnapshot(m, r) == nil
			if ok {
				s.seen.installed++
			}
		}
		_ = r.Close()
	}
	from.ReportSnapshot(m.Group, m.To, ok)
}

// run steps until done, which it looks at now and then.
func (s *stepped) run(done func() bool) {
	s.t.Helper()
	for i := 0; ; i++ {
		if i%64 == 0 && done() {
			return
		}
		if i > 3_000_000 {
			s.t.Fatal("nothing happens any more")
		}
		s.step()
		if s.t.Failed() {
			s.t.FailNow()
		}
	}
}

// manualID is a context id that lives in one of the groups that steppeds have.
func manualID(k int) string {
	for i := 0; ; i++ {
		if id := fmt.Sprint("c", i); state.Of([]byte(id))%64 == 0 {
			if k == 0 {
				return id
			}
			k--
		}
	}
}

// client writes to one context, one message after the other, through whoever leads.
type steppedClient struct {
	s       *stepped
	id      string
	sent    []string          // all that was ever sent, in order
	acked   map[uint64]string // by seq
	busy    bool
	made    bool
	unknown int
}

func (c *steppedClient) next() {
	group := state.Of([]byte(c.id))
	if c.busy {
		return
	}
	for _, id := range c.s.ids {
		n := c.s.nodes[id]
		if n == nil || !n.groups[group].leads.Load() {
			continue
		}
		submitRaise(n, group, c.s.rules)
		c.busy = true
		life := c.s.lives[id]
		r := AcquireRequest()
		text := fmt.Sprintf("%s message %d %s", c.id, len(c.sent), strings.Repeat("m", c.s.rng.IntN(600)))
		if c.made {
			r.Cmd = encodeText(r.Cmd, c.id, text)
			c.sent = append(c.sent, text)
		} else {
			r.Cmd = state.EncodePut(r.Cmd, &state.Put{ID: []byte(c.id)})
		}
		made := c.made
		r.Done = func(r *Request) {
			if c.s.lives[id] != life {
				return // the client has given up on this connection
			}
			c.busy = false
			switch {
			case r.Result.Code == state.CodeOK && made:
				c.acked[r.Result.FirstSeq] = text
			case r.Result.Code == state.CodeOK:
				c.made = true
			case r.Result.Code == state.CodeTimeout:
				c.unknown++
			}
		}
		n.Submit(group, r)
		return
	}
}

// check reads the history from n and compares.
func (c *steppedClient) check(n *Node) {
	t := c.s.t
	ctx, code := n.Replica([]byte(c.id))
	require.Equal(t, state.CodeOK, code)
	var v state.View
	ctx.View(&v)
	have := historyTexts(t, n, c.id, &v)
	place := map[string]int{}
	for i, text := range c.sent {
		place[text] = i
	}
	last := -1
	for _, text := range have {
		i, ok := place[text]
		require.True(t, ok, "%q was never sent", text)
		require.Greater(t, i, last, "%q is out of order, or there twice", text)
		last = i
	}
	for seq, text := range c.acked {
		require.LessOrEqual(t, int(seq), len(have), "an acknowledged message is lost: %d of %s", seq, c.id)
		require.Equal(t, text, have[seq-1])
	}
}

// crashes runs a cluster through power losses of single nodes and of all of them, with messages lost and late, and
// checks after each round that nothing acknowledged is lost and that all nodes have equal states. It returns the
// checksum of everything that was sent.
func (s *stepped) crashes(rounds int) uint32 {
	for _, id := range s.ids {
		s.start(id)
	}
	clients := make([]*steppedClient, 3)
	for i := range clients {
		clients[i] = &steppedClient{s: s, id: manualID(i), acked: map[uint64]string{}}
	}
	for round := range rounds {
		s.keep, s.loss = s.rng.IntN(101), s.rng.IntN(10)
		s.wall = s.rng.Int64N(7200_000) - 3600_000 // somebody turns the clocks
		goal := 0
		for _, c := range clients {
			goal += len(c.acked)
		}
		goal += 100 + s.rng.IntN(200)
		s.run(func() bool {
			acked := 0
			for _, c := range clients {
				c.next()
				acked += len(c.acked)
			}
			if id := s.ids[s.rng.IntN(len(s.ids))]; s.nodes[id] != nil && s.rng.IntN(60) == 0 {
				s.crash(id)
				s.forgetBusy(clients)
			} else if s.nodes[id] == nil && s.rng.IntN(100) == 0 {
				s.start(id)
			}
			return acked >= goal
		})
		if round%3 == 2 {
			for _, id := range s.ids {
				if s.nodes[id] != nil {
					s.crash(id)
				}
			}
			s.forgetBusy(clients)
		}
		for _, id := range s.ids {
			if s.nodes[id] == nil {
				s.start(id)
			}
		}
		s.loss = 0
		s.settle()
		for _, c := range clients {
			if !c.made {
				continue
			}
			for _, id := range s.ids {
				c.check(s.nodes[id])
			}
		}
	}
	s.close()
	return s.trace
}

// forgetBusy: what was asked of a dead node is never answered.
func (s *stepped) forgetBusy(clients []*steppedClient) {
	for _, c := range clients {
		c.busy = false
	}
}

// settle waits until every group has one leader that everybody has caught up with, and compares the states.
func (s *stepped) settle() {
	s.t.Helper()
	s.run(func() bool {
		for group := uint32(0); group < state.Shards; group += 64 {
			var index uint64
			leaders := 0
			for _, id := range s.ids {
				g := s.nodes[id].groups[group]
				if g.leads.Load() && g.appliedTerm == g.raft.Term() && g.raft.Commit() == g.raft.Status().Last {
					leaders++
					index = g.applied
				}
			}
			if leaders != 1 {
				return false
			}
			for _, id := range s.ids {
				if s.nodes[id].Applied(group) != index {
					return false
				}
			}
		}
		return true
	})
	for group := uint32(0); group < state.Shards; group += 64 {
		want := groupBytes(s.t, s.nodes[s.ids[0]], group)
		for _, id := range s.ids[1:] {
			require.Equal(s.t, want, groupBytes(s.t, s.nodes[id], group), "group %d on node %d", group, id)
		}
	}
}

// TestManualPowerLoss: see crashes.
func TestManualPowerLoss(t *testing.T) {
	suite.Sequential(t)
	seeds := uint64(8)
	if testing.Short() {
		seeds = 1
	}
	for seed := range seeds {
		t.Run(fmt.Sprint("seed", seed), func(t *testing.T) { newStepped(t, seed, 3).crashes(4) })
	}
}

// TestManualIsRepeatable: two runs from one seed send the same messages; another seed does not.
func TestManualIsRepeatable(t *testing.T) {
	suite.Sequential(t)
	a := newStepped(t, 5, 3).crashes(1)
	require.Equal(t, a, newStepped(t, 5, 3).crashes(1))
	require.NotEqual(t, a, newStepped(t, 6, 3).crashes(1))
}
