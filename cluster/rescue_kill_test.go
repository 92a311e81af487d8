package cluster

import (
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// kill stops a node in fake time, and discards whatever it writes while it stops.
func (n *rigNode) kill() {
	t := n.r.t
	synctest.Wait()
	disk := t.TempDir()
	require.NoError(t, os.CopyFS(disk, os.DirFS(n.path)))
	n.stop()
	require.NoError(t, os.RemoveAll(n.path))
	n.path = disk
}

// rescueInPart begins a rescue, and abandons it after so many steps.
func (n *rigNode) rescueInPart(steps int) {
	m := n.member.Load()
	c, err := n.takeCensus(m)
	require.NoError(n.r.t, err)
	rescue := &groupRescue{n: n.Node, m: m, lost: c.down}
	for _, g := range c.plan() {
		rescue.groups = append(rescue.groups, g.Group)
	}
	for _, step := range rescue.steps()[:steps] {
		require.NoError(n.r.t, rescue.retry(step, time.Now().Add(RescueWait)))
	}
}

// The node with the last copy of a shard is killed after each step of the rescue, and when the
// shard has its copies again. The shard may be unavailable, but is never empty.
func TestRescueWithKillsOfTheLastCopy(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		lost, left := r.loseOfFive(2)
		pm := r.nodes[left[0]].Map()
		last := r.nodes[pm.Node(pm.Set(state.Of([]byte("before-0")))[2]).Name]
		other := r.nodes[left[0]]
		if other == last {
			other = r.nodes[left[1]]
		}
		for step := range new(groupRescue).steps() {
			last.rescueInPart(step + 1)
			last.kill()
			require.Contains(t, []state.Code{state.CodeOK, state.CodeUnavailable, state.CodeTimeout}, other.get("before-0"))
			_, err := other.RescueGroups(RescueOptions{Confirm: true, Lost: lost})
			require.Error(t, err, "a rescue must not pass over the node")
			last.start(r.seeds)
			r.wait("the survivors are connected", func() bool {
				c, err := last.takeCensus(last.member.Load())
				return err == nil && len(c.up) == len(left)
			})
		}
		r.wait("it can lose a node", func() bool { return other.Tolerance() == steer.CanLoseNode })
		last.kill()
		r.holds("before", 200, other.name)
	})
}
