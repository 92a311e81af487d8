package cluster

import (
	"fmt"
	"os"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// TestLostEntriesAreFetchedAgain: the disk of one of three nodes is an old copy of itself. The node
// loses its votes, gets what it lost from the others, and votes again, without anybody's help.
func TestLostEntriesAreFetchedAgain(t *testing.T) { inFakeTime(t, testLostEntriesAreFetchedAgain) }

func testLostEntriesAreFetchedAgain(t *testing.T, r *rig) {
	// Only the leader that got an acknowledgement can notice its loss, so nobody moves leaders here.
	r.found(func(o *Options) { o.pace.SpreadAfter = time.Hour }, "a", "b", "c")
	a, c := r.nodes["a"], r.nodes["c"]
	key := func(i int) string { return fmt.Sprint("before-", i) }
	r.each("written", 40, func(i int) bool { return a.put(key(i)) == state.CodeOK })
	c.stop()
	old := t.TempDir()
	require.NoError(t, os.CopyFS(old, os.DirFS(c.path)))
	c.start(r.seeds)
	r.waitReady("a", "b", "c")

	// c acknowledges an entry of a group that another node leads, and goes on leading.
	later := leftToOthers(r, c)
	require.Equal(t, state.CodeOK, r.answer("later", func() state.Code { return a.put(later) }))
	group := state.Of([]byte(later))
	r.wait("the leader has c's acknowledgement", func() bool {
		return hasAcknowledged(c, a, group) || hasAcknowledged(c, r.nodes["b"], group)
	})
	c.stop()
	c.path = old
	c.start(r.seeds)

	r.wait("c is rebuilt", func() bool {
		var s shard.Stats
		c.Stats(&s)
		return s.Lost > 0 && s.Rebuilt == s.Lost
	})
	r.waitReady("a", "b", "c")
	var st shard.MemberStatus
	c.Shard().Member(group, &st)
	require.Len(t, st.Conf.Voters, 3)
	_, code := c.Shard().Replica([]byte(later))
	require.Equal(t, state.CodeOK, code)
	r.reads(c, 40, key)
}

// hasAcknowledged reports whether leader leads the group, and knows that follower has all of its log.
func hasAcknowledged(follower, leader *rigNode, group uint32) bool {
	var st shard.MemberStatus
	leader.Shard().Member(group, &st)
	for _, p := range st.Peers {
		if p.ID == follower.member.Load().id {
			return p.Match == st.Last
		}
	}
	return false
}

// leftToOthers returns the key of a group that neither c leads nor is to lead.
func leftToOthers(r *rig, c *rigNode) (key string) {
	id := c.member.Load().id
	r.wait("a group is led by another node and stays so", func() bool {
		for i := range 1000 {
			key = fmt.Sprint("later-", i)
			if leader, _ := c.Shard().Leader(state.Of([]byte(key))); leader != 0 && leader != id {
				return true
			}
		}
		return false
	})
	return key
}

// TestLostVotersOfTwo: of the two nodes, one starts at once on an old copy of its disk. Each leader
// has to take it out before it misses its vote, however many groups there are. Otherwise the group
// takes no writes any more.
func TestLostVotersOfTwo(t *testing.T) {
	inFakeTime(t, testLostVotersOfTwo)
}

func testLostVotersOfTwo(t *testing.T, r *rig) {
	slowly := func(o *Options) { o.Shard.ElectionTicks = 24 } // machines may be slow
	r.found(slowly, "a", "c")
	a, c := r.nodes["a"], r.nodes["c"]

	// The speed of the machine must not decide the outcome. So a leads every group, and waits
	// 20 seconds for c's votes: a busy machine needs little more than one.
	a.stop()
	a.start(r.seeds, func(o *Options) {
		o.Shard.ElectionTicks = 400
		o.pace.SpreadAfter = time.Hour
	})
	c.HandOver(t.Context()) // also of the groups that it wins later
	r.each("a leads", place.Group+1, func(g int) bool {
		var st shard.MemberStatus
		return a.member.Load().leads(uint32(g), &st)
	})
	c.stop()
	old := t.TempDir()
	require.NoError(t, os.CopyFS(old, os.DirFS(c.path)))
	c.start(r.seeds, slowly)
	write := func(i int) bool { return a.put(fmt.Sprint("later-", i)) == state.CodeOK }
	r.each("written", 300, write)

	// At this pace c would be too late if it reported rebuildMost losses per tick.
	rarely := func(o *Options) { o.pace.Coordinate = 8 * time.Second }
	c.stop()
	c.path = old
	c.start(r.seeds, slowly, rarely)
	r.each("written again", 300, write)
	require.Greater(t, a.moves.steps.Load(), uint64(place.Shards/2), "c was taken out")
}
