package cluster

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// loseOfFive starts five nodes, writes 200 contexts, and stops count replicas of the first one.
func (r *rig) loseOfFive(count int) (lost, left []string) {
	r.found(nil, "a", "b", "c", "d", "e")
	r.write("before", 200, "a")
	time.Sleep(time.Second) // for the followers
	pm := r.nodes["a"].Map()
	for _, x := range pm.Nodes {
		if slices.Contains(pm.Set(state.Of([]byte("before-0")))[:count], x.ID) {
			lost = append(lost, x.Name)
			r.nodes[x.Name].stop()
		} else {
			left = append(left, x.Name)
		}
	}
	time.Sleep(time.Second)
	return lost, left
}

func TestRescueOfTwoLostOfFive(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		lost, left := r.loseOfFive(2)
		n := r.nodes[left[0]]
		feed := n.FeedID()
		plan, err := n.RescueGroups(RescueOptions{})
		require.NoError(t, err)
		require.Equal(t, lost, plan.Down)
		require.False(t, plan.Standby)
		_, err = n.RescueGroups(RescueOptions{Confirm: true, Lost: lost[:1]})
		require.ErrorIs(t, err, ErrNotDeclaredLost)
		require.Equal(t, state.CodeUnavailable, n.get("before-0"))
		require.Len(t, plan.Groups, n.UnavailableShards())

		done, err := n.RescueGroups(RescueOptions{Confirm: true, Lost: lost})
		require.NoError(t, err)
		require.Equal(t, plan, done)
		r.holds("before", 200, left...)
		for _, g := range done.Groups {
			source := r.nodes[g.From]
			require.NoError(t, source.Sync(g.Group))
			require.Positive(t, source.Shard().FencedMs(g.Group))
		}
		require.NotEqual(t, feed, n.FeedID())
		again, err := n.RescueGroups(RescueOptions{Confirm: true})
		require.NoError(t, err)
		require.Empty(t, again.Groups)

		// The two disks turn up, and have a majority of the old voters.
		for _, name := range lost {
			r.nodes[name].start(r.seeds)
		}
		r.nodes[lost[0]].staysUnready("removed")
		for _, name := range lost {
			require.NotEqual(t, state.CodeOK, r.nodes[name].put("before-0"))
		}
		r.wait("the placeholders are removed", func() bool { return n.Map().ByName(lost[0]) == nil })
		r.settled(n.name, place.Replicas)
		n.stop()
		r.holds("before", 200, left[1])
	})
}

// The placement group has no quorum either, and some shards have no replica.
func TestRescueOfThreeLostOfFive(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		lost, left := r.loseOfFive(3)
		n := r.nodes[left[1]]
		before := n.Map()
		// This replacement joins in the middle of the rescue.
		r.nodes[lost[0]].wipe()
		r.nodes[lost[0]].start(r.seeds)
		report, err := n.RescueGroups(RescueOptions{Confirm: true, Lost: lost})
		require.NoError(t, err)
		require.Contains(t, report.Groups, RescuedGroup{state.Of([]byte("before-0")), left[0], steer.ReplicaNone})
		require.Equal(t, place.Restored, n.Recovery().Standby, "or its next backup could delete the last whole one")

		r.nodes[left[0]].stop()
		r.nodes[left[0]].start(r.seeds)
		r.waitReady(lost[0])
		survives := func(id uint64) bool { return slices.Contains(left, before.Node(id).Name) }
		for i := range 200 {
			key := fmt.Sprint("before-", i)
			want := state.CodeNotFound
			if slices.ContainsFunc(before.Set(state.Of([]byte(key))), survives) {
				want = state.CodeOK
			}
			require.Equal(t, want, r.answer(key, func() state.Code { return n.get(key) }), key)
		}
		r.write("before", 200, lost[0])
	})
}
