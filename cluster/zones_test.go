package cluster

import (
	"strings"
	"testing"

	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/stretchr/testify/require"
)

func TestClusterAdoptsZonesAndLosesOne(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		names := []string{"a1", "a2", "b1", "b2", "c1"}
		zoneByName := func(o *Options) { o.Zone = o.Dir.Identity.Name[:1] }
		r.found(nil, names...)
		c := r.nodes["c1"]
		canLose := func(want steer.Tolerance) {
			r.wait("it can lose: "+want.String(), func() bool { return c.Tolerance() == want })
		}
		r.write("before", 100, "c1")
		canLose(steer.CanLoseNode)
		for _, name := range names {
			r.nodes[name].stop()
			r.nodes[name].start(r.seeds, zoneByName)
			r.waitReady(name)
		}
		canLose(steer.CanLoseZone)
		r.settled("c1", 3)
		require.Regexp(t, `"can_lose":"zone".*"zone":"a"`, string(c.AppendStatus(nil)))

		r.nodes["a1"].wipe()
		r.nodes["a2"].wipe()
		r.holds("before", 100, "b1")
		r.write("after", 100, "b2")
		canLose(steer.CanLoseNothing)

		// A node that starts now has never heard from zone a.
		c.stop()
		c.start(r.seeds, zoneByName)
		r.wait("the zones of the nodes that are down", func() bool {
			return strings.Count(string(c.AppendStatus(nil)), `"zone":"a"`) == 2
		})

		r.nodes["a1"].start(r.seeds, zoneByName)
		r.nodes["a2"].start(r.seeds, zoneByName)
		canLose(steer.CanLoseZone)
		c.stop()
		r.holds("after", 100, "a1")
	})
}
