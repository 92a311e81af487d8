package shard

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard/datadir"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal"
	"github.com/fastpaca/context-store/wal/walfs"
	"github.com/stretchr/testify/require"
)

// testCluster is some nodes in one process and the network between them. Messages arrive at once, in order, unless
// their way is cut.
type testCluster struct {
	t        *testing.T
	ids      []uint64
	founders []uint64
	tune     func(id uint64, o *Options)
	disks    map[uint64]*walfs.Mem

	mu    sync.Mutex
	links map[uint64]*link
	nodes map[uint64]*Node         // nil: down
	cut   map[[2]uint64]bool       // from, to
	lose  func(*raft.Message) bool // nil: nothing
	sends sync.WaitGroup           // snapshots on their way
	keys  atomic.Uint64            // of mustAppend
}

// link is the Transport of one node.
type link struct {
	c    *testCluster
	from uint64
	over bool // this life of the node is; under c.mu
}

func (l *link) Send(msgs []raft.Message) {
	l.c.mu.Lock()
	defer l.c.mu.Unlock()
	if l.over {
		return
	}
	for i := range msgs {
		m := &msgs[i]
		n := l.c.nodes[m.To]
		if n == nil || l.c.cut[[2]uint64{l.from, m.To}] || l.c.lose != nil && l.c.lose(m) {
			continue
		}
		n.Deliver(l.from, msgs[i:i+1])
	}
}

func (l *link) SendSnapshot(m raft.Message) {
	l.c.sends.Add(1)
	go func() {
		defer l.c.sends.Done()
		l.c.mu.Lock()
		from, to := l.c.nodes[l.from], l.c.nodes[m.To]
		cut := l.c.cut[[2]uint64{l.from, m.To}]
		over := l.over
		l.c.mu.Unlock()
		if from == nil || over {
			return
		}
		ok := false
		if meta, _, r, err := from.OpenSnapshot(m.Group, m.Snapshot.Index, m.Term); err == nil {
			if to != nil && !cut {
				m.Snapshot = &meta
				ok = to.ReceiveSnapshot(m, r) == nil
			}
			_ = r.Close()
		}
		from.ReportSnapshot(m.Group, m.To, ok)
	}()
}

// newTestCluster founds a cluster of voters nodes, 1 to voters, every one of them a voter of every group.
func newTestCluster(t *testing.T, voters int, tune func(id uint64, o *Options)) *testCluster {
	c := &testCluster{
		t: t, tune: tune, nodes: map[uint64]*Node{}, disks: map[uint64]*walfs.Mem{}, links: map[uint64]*link{}, cut: map[[2]uint64]bool{},
	}
	for id := uint64(1); id <= uint64(voters); id++ {
		c.ids = append(c.ids, id)
	}
	c.founders = slices.Clone(c.ids)
	for _, id := range c.ids {
		c.disks[id] = walfs.NewMem()
		c.start(id)
	}
	t.Cleanup(c.close)
	return c
}

func (c *testCluster) options(id uint64, disk wal.FS) Options {
	o := testOptions(disk)
	o.ID = id
	o.Genesis = func(uint32) raft.Conf { return raft.Conf{Voters: slices.Clone(c.founders)} }
	o.RequestTimeout = 2 * time.Second
	c.mu.Lock()
	c.links[id] = &link{c: c, from: id}
	o.Transport = c.links[id]
	c.mu.Unlock()
	o.Fatal = func(err error) { c.t.Errorf("node %d: fatal: %v", id, err) }
	if c.tune != nil {
		c.tune(id, &o)
	}
	return o
}

func (c *testCluster) start(id uint64) *Node {
	c.t.Helper()
	n, err := Open(c.options(id, c.disks[id]))
	require.NoError(c.t, err)
	c.mu.Lock()
	c.nodes[id] = n
	c.mu.Unlock()
	return n
}

// take ends a node's life on the network.
func (c *testCluster) take(id uint64) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := c.nodes[id]
	c.nodes[id], c.links[id].over = nil, true
	return n
}

// kill takes the power from a node: its disk is what a crash leaves.
func (c *testCluster) kill(id uint64, rng *rand.Rand, keep int) {
	c.t.Helper()
	n := c.take(id)
	c.disks[id] = c.disks[id].Crash(rng, walfs.CrashOptions{Keep: keep, Tear: 50})
	n.inflight.Store(0) // nobody waits for the dead
	require.NoError(c.t, n.Close())
}

// stop ends a node in order.
func (c *testCluster) stop(id uint64) {
	c.t.Helper()
	require.NoError(c.t, c.take(id).Close())
}

func (c *testCluster) close() {
	for _, id := range c.ids {
		if c.node(id) == nil {
			continue
		}
		n := c.take(id)
		n.inflight.Store(0)
		if err := n.Close(); err != nil {
			c.t.Errorf("close: %v", err)
		}
	}
	c.sends.Wait()
}

// isolate cuts a node off from the others, or joins it again.
func (c *testCluster) isolate(id uint64, off bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, other := range c.ids {
		c.cut[[2]uint64{id, other}] = off
		c.cut[[2]uint64{other, id}] = off
	}
}

func (c *testCluster) node(id uint64) *Node {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.nodes[id]
}

// leader waits until some node leads group, other than the one in not, and returns its id.
func (c *testCluster) leader(group uint32, not ...uint64) uint64 {
	c.t.Helper()
	var found uint64
	require.Eventually(c.t, func() bool {
		for _, id := range c.ids {
			n := c.node(id)
			if n == nil || slices.Contains(not, id) {
				continue
			}
			if g := n.groups[group]; g.leads.Load() {
				if _, code := n.Barrier(group); code == state.CodeOK {
					found = id
					return true
				}
			}
		}
		return false
	}, 40*time.Second, 5*time.Millisecond, "no leader of group %d", group)
	return found
}

// do sends a command to whoever leads, until it is decided, for a while. CodeTimeout: unknown.
// The command runs at the newest state machine version.
func (c *testCluster) do(id string, encode func(dst []byte) []byte) (uint64, state.Code) {
	group := state.Of([]byte(id))
	for deadline := time.Now().Add(40 * time.Second); ; time.Sleep(2 * time.Millisecond) {
		for _, node := range c.ids {
			n := c.node(node)
			if n == nil || !n.groups[group].leads.Load() {
				continue
			}
			submitRaise(n, group, state.NewestRules)
			r := AcquireRequest()
			r.Cmd = encode(r.Cmd)
			n.Do(group, r)
			code, seq := r.Result.Code, r.Result.FirstSeq
			ReleaseRequest(r)
			if code != state.CodeNotLeader && code != state.CodeShuttingDown {
				return seq, code
			}
		}
		if time.Now().After(deadline) {
			return 0, state.CodeUnavailable
		}
	}
}

func (c *testCluster) put(id string) {
	c.t.Helper()
	_, code := c.do(id, func(dst []byte) []byte { return state.EncodePut(dst, &state.Put{ID: []byte(id)}) })
	require.Equal(c.t, state.CodeOK, code)
}

func (c *testCluster) append(id, text string) (uint64, state.Code) {
	return c.do(id, func(dst []byte) []byte { return encodeText(dst, id, text) })
}

// mustAppend appends a message as a client does that does not give up: what nobody can tell is sent again. Its key keeps it from
// being there twice.
func (c *testCluster) mustAppend(id, text string) {
	c.t.Helper()
	var key [16]byte
	binary.LittleEndian.PutUint64(key[:], c.keys.Add(1))
	code := state.CodeTimeout
	for deadline := time.Now().Add(time.Minute); code == state.CodeTimeout || code == state.CodeUnavailable; {
		require.True(c.t, time.Now().Before(deadline), "nobody takes a message: %v", code)
		_, code = c.do(id, func(dst []byte) []byte {
			return encodeTexts(dst, state.AppendHeader{ID: []byte(id), HasKey: true, Key: key}, text)
		})
	}
	require.Equal(c.t, state.CodeOK, code)
}

// converge waits until all running nodes have applied the same index of group, and compares their states.
func (c *testCluster) converge(group uint32) {
	c.t.Helper()
	var lead, index uint64
	require.Eventually(c.t, func() bool { // it may move once more
		var code state.Code
		lead = c.leader(group)
		index, code = c.node(lead).Barrier(group)
		return code == state.CodeOK
	}, 40*time.Second, time.Millisecond)
	var want []byte
	var st MemberStatus // who was removed does not hear of it
	c.node(lead).Member(group, &st)
	for _, id := range c.ids {
		n := c.node(id)
		if n == nil || !st.Conf.Member(id) {
			continue
		}
		require.Equal(c.t, state.CodeOK, n.WaitApplied(group, index, 40*time.Second), "node %d", id)
		got := groupBytes(c.t, n, group)
		if want == nil {
			want = got
		}
		require.True(c.t, bytes.Equal(want, got), "node %d has another state of group %d", id, group)
	}
}

// groupBytes is the snapshot of a group's state, at a nominal index.
func groupBytes(t *testing.T, n *Node, group uint32) []byte {
	var b bytes.Buffer
	require.Eventually(t, func() bool {
		b.Reset()
		done := false
		require.NoError(t, n.groups[group].loop.call(func() {
			g := n.groups[group]
			switch {
			case g.place != nil:
				b.Write(g.place.AppendSnapshot(nil))
				done = true
			case !g.machine.Capturing(): // else a snapshot is under way
				g.machine.BeginSnapshot(1, 1)
				_, err := g.machine.CaptureSome(1 << 30).WriteTo(&b)
				done = err == nil
			}
		}))
		return done
	}, 40*time.Second, time.Millisecond)
	return b.Bytes()
}

// TestThreeNodes: a leader is elected, appends through it are on all three, in the same state; the leader dies by power
// loss, another one goes on, the dead one comes back and catches up.
func TestThreeNodes(t *testing.T) {
	c := newTestCluster(t, 3, noSnapshots)
	rng := rand.New(rand.NewPCG(1, 1))
	c.put("x")
	group := state.Of([]byte("x"))
	for i := range 100 {
		c.mustAppend("x", fmt.Sprint("message ", i))
	}
	c.converge(group)

	lead := c.leader(group)
	c.kill(lead, rng, 0)
	for i := range 100 {
		c.mustAppend("x", fmt.Sprint("more ", i))
	}
	require.NotEqual(t, lead, c.leader(group))
	c.start(lead)
	c.converge(group)
	require.Len(t, texts(t, c.node(c.leader(group)), "x"), 200)
}

func noSnapshots(_ uint64, o *Options) { o.SnapshotBytes = 1 << 30 }

// TestPartitionedLeader: a leader that is cut off answers nothing stale: its reads fail, its appends are answered
// "unknown" as soon as it stops leading, and not only when their time is up. The others go on.
func TestPartitionedLeader(t *testing.T) { inFakeTime(t, testPartitionedLeader) }

func testPartitionedLeader(t *testing.T) {
	c := newTestCluster(t, 3, func(id uint64, o *Options) {
		noSnapshots(id, o)
		o.RequestTimeout = 30 * time.Second
	})
	c.put("x")
	c.mustAppend("x", "first")
	group := state.Of([]byte("x"))
	old := c.leader(group)
	n := c.node(old)
	c.isolate(old, true)

	began := time.Now()
	answers := make(chan state.Code, 2)
	go func() {
		_, code := appendText(n, "x", "lost")
		answers <- code
	}()
	go func() {
		var v state.View
		answers <- n.Read([]byte("x"), &v)
	}()
	next := c.leader(group, old)
	_, code := appendText(c.node(next), "x", "second") // the old one may not know yet that it leads no more
	require.Equal(t, state.CodeOK, code)
	got := []state.Code{<-answers, <-answers}
	slices.Sort(got)
	require.Equal(t, []state.Code{state.CodeTimeout, state.CodeNotLeader}, got)
	require.Less(t, time.Since(began), 20*time.Second, "answered before their time was up")
	require.Eventually(t, func() bool { return n.inflight.Load() == 0 }, 20*time.Second, time.Millisecond,
		"what is on disk and cannot be decided here does not hold the budget") // given back after the answers

	// However often it is asked, it never shows the state without the second message.
	var v state.View
	for range 100 {
		require.Contains(t, []state.Code{state.CodeNotLeader, state.CodeUnavailable}, n.Read([]byte("x"), &v))
	}
	_, code = n.Barrier(group)
	require.Equal(t, state.CodeNotLeader, code)
	require.Equal(t, []string{"first", "second"}, texts(t, c.node(next), "x"))

	c.isolate(old, false)
	c.converge(group)
	id, term := n.Leader(group)
	require.NotZero(t, id)
	require.NotZero(t, term)
	require.Equal(t, []string{"first", "second"}, texts(t, c.node(c.leader(group)), "x"))
}

// TestReadsFollowWrites: under a steady stream of leaderships that move, a read on whoever says that it leads shows every
// message acknowledged before.
func TestReadsFollowWrites(t *testing.T) {
	c := newTestCluster(t, 3, noSnapshots)
	c.put("x")
	group := state.Of([]byte("x"))
	rng := rand.New(rand.NewPCG(3, 3))
	acked := 0
	for round := range 30 {
		_, code := c.append("x", fmt.Sprint("m", round))
		if code == state.CodeOK {
			acked++
		} else {
			require.Contains(t, []state.Code{state.CodeTimeout, state.CodeUnavailable}, code)
		}
		for _, id := range c.ids {
			var v state.View
			if c.node(id).Read([]byte("x"), &v) == state.CodeOK {
				require.GreaterOrEqual(t, int(v.Last), acked)
			}
		}
		lead := c.leader(group)
		require.NoError(t, ignoreNotLeader(c.node(lead).Transfer(group, uint64(1+rng.IntN(3)))))
	}
	c.converge(group)
}

func ignoreNotLeader(err error) error {
	if _, ok := err.(*raft.NotLeaderError); ok {
		return nil
	}
	return err
}

// TestTransfer: leadership goes where it is asked to, writes and reads find it, and the waiting channel says so.
func TestTransfer(t *testing.T) {
	c := newTestCluster(t, 3, noSnapshots)
	c.put("x")
	group := state.Of([]byte("x"))
	for range 6 {
		from := c.leader(group)
		to := from%3 + 1
		changed := c.node(to).LeaderChanged()
		require.NoError(t, ignoreNotLeader(c.node(from).Transfer(group, to)))
		<-changed
		require.Eventually(t, func() bool {
			id, _ := c.node(from).Leader(group)
			return id == to || id != 0 && id != from
		}, 40*time.Second, time.Millisecond)
		c.mustAppend("x", "after the transfer")
	}
	c.converge(group)
}

// TestCatchUpByEntries: a follower that was away gets what it missed from the leader's disk; memory has let go of it.
func TestCatchUpByEntries(t *testing.T) {
	c := newTestCluster(t, 3, noSnapshots)
	c.put("x")
	group := state.Of([]byte("x"))
	lead := c.leader(group)
	away := lead%3 + 1
	c.stop(away)
	for i := range 1000 {
		c.mustAppend("x", fmt.Sprint(i, strings.Repeat("e", 500)))
	}
	lead = c.leader(group)
	first := uint64(0)
	n := c.node(lead)
	require.NoError(t, n.groups[group].loop.call(func() { first = n.groups[group].raft.Status().First }))
	require.Greater(t, first, uint64(500), "the memory of the log is bounded")
	c.start(away)
	c.converge(group)
	var st Stats
	c.node(away).Stats(&st)
	require.Zero(t, st.SnapshotsReceived)
}

// TestCatchUpBySnapshot: a follower whose missing entries are gone gets a snapshot, under appends that go on; streams of
// the old state are told. It survives power loss afterwards.
func TestCatchUpBySnapshot(t *testing.T) {
	c := newTestCluster(t, 3, nil)
	c.put("x")
	c.mustAppend("x", "seen by all")
	group := state.Of([]byte("x"))
	c.converge(group)
	lead := c.leader(group)
	away := lead%3 + 1
	c.isolate(away, true)
	old, code := c.node(away).Replica([]byte("x"))
	require.Equal(t, state.CodeOK, code)
	wake := make(chan struct{}, 1)
	old.Subscribe(wake)

	require.Eventually(t, func() bool { // what it misses is in a snapshot, and has left the memory of the log
		c.mustAppend("x", strings.Repeat("s", 3000))
		n, behind := c.node(c.leader(group, away)), c.node(away).Applied(group)+10
		first := uint64(0)
		var st MemberStatus
		n.Member(group, &st)
		require.NoError(t, n.groups[group].loop.call(func() { first = n.groups[group].raft.Status().First }))
		return st.Snapshot > behind && first > behind
	}, 40*time.Second, time.Millisecond)
	c.isolate(away, false)
	for range 50 {
		c.mustAppend("x", "meanwhile")
	}
	c.converge(group)
	var st Stats
	c.node(away).Stats(&st)
	require.Positive(t, st.SnapshotsReceived)
	require.True(t, old.Replaced())
	select {
	case <-wake:
	case <-time.After(10 * time.Second):
		t.Fatal("the stream was not told that its context was replaced")
	}
	again, code := c.node(away).Replica([]byte("x"))
	require.Equal(t, state.CodeOK, code)
	require.False(t, again.Replaced())

	c.kill(away, rand.New(rand.NewPCG(5, 5)), 0)
	c.start(away)
	c.converge(group)
	for _, id := range c.ids {
		names, err := c.disks[id].List(datadir.SnapDir("/data"))
		require.NoError(t, err)
		for _, name := range names {
			require.False(t, strings.Contains(name, "recv"), "node %d: %s is left", id, name)
		}
	}
}

// TestOneThreeOne: a cluster of one grows to three voters and shrinks to one again, which is not the first.
func TestOneThreeOne(t *testing.T) {
	c := newTestCluster(t, 1, nil)
	c.put("x")
	group := state.Of([]byte("x"))
	for i := range 50 {
		c.mustAppend("x", fmt.Sprint(i))
	}
	require.True(t, c.node(1).groups[group].serving.Load())
	for id := uint64(2); id <= 3; id++ {
		c.join(id)
		_, code := c.node(id).Replica([]byte("x"))
		require.Equal(t, state.CodeUnavailable, code)
	}
	change := func(cc raft.ConfChange) {
		t.Helper()
		require.Eventually(t, func() bool {
			return c.node(c.leader(group)).ProposeConf(group, cc) == nil
		}, 40*time.Second, 5*time.Millisecond)
		require.Eventually(t, func() bool {
			var st MemberStatus
			c.node(c.leader(group)).Member(group, &st)
			return st.ConfCommitted && !st.Conf.Joint()
		}, 40*time.Second, 5*time.Millisecond)
	}
	change(raft.ConfChange{Changes: []raft.Change{{Kind: raft.AddLearner, ID: 2}, {Kind: raft.AddLearner, ID: 3}}})
	c.mustAppend("x", "with learners")
	c.converge(group)
	require.True(t, c.node(1).groups[group].serving.Load(), "learners do not vote")
	change(raft.ConfChange{Changes: []raft.Change{{Kind: raft.AddVoter, ID: 2}, {Kind: raft.AddVoter, ID: 3}}})
	require.False(t, c.node(1).groups[group].serving.Load())
	c.mustAppend("x", "with voters")
	c.converge(group)

	// Whoever is left has to do without the others, and to know it after a power loss.
	rng := rand.New(rand.NewPCG(9, 9))
	for _, id := range c.ids {
		c.kill(id, rng, 50)
		c.start(id)
	}
	c.mustAppend("x", "after a power loss")
	c.converge(group)
	change(raft.ConfChange{Changes: []raft.Change{{Kind: raft.RemoveNode, ID: 1}, {Kind: raft.RemoveNode, ID: 2}}})
	require.Equal(t, uint64(3), c.leader(group))
	require.Eventually(t, func() bool { return c.node(3).groups[group].serving.Load() }, 40*time.Second, time.Millisecond)
	c.mustAppend("x", "alone")
	c.stop(1)
	c.stop(2)
	c.kill(3, rng, 0)
	c.start(3)
	require.Equal(t, uint64(3), c.leader(group))
	have := texts(t, c.node(3), "x")
	require.Equal(t, []string{"with learners", "with voters", "after a power loss", "alone"}, have[50:])
}

// TestBarrierCoversAcknowledged: the index that a barrier gives is never before a write that was acknowledged, for a sole
// voter, whose replicas are learners, as for three.
func TestBarrierCoversAcknowledged(t *testing.T) {
	for _, voters := range []int{1, 3} {
		c := newTestCluster(t, voters, noSnapshots)
		c.put("x")
		group := state.Of([]byte("x"))
		n := c.node(c.leader(group))
		rounds := 2000
		if voters > 1 || testing.Short() {
			rounds = 200
		}
		var st MemberStatus
		n.Member(group, &st)
		index := st.Applied
		for i := range rounds {
			_, code := appendText(n, "x", "m")
			require.Equal(t, state.CodeOK, code)
			index++
			got, code := n.Barrier(group)
			require.Equal(t, state.CodeOK, code)
			require.GreaterOrEqual(t, got, index, "after append %d", i)
		}
	}
}
