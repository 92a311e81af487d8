package jepsen

import (
	"flag"
	"fmt"
	"net/http"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/jepsen/released"
	"github.com/fastpaca/context-store/shard/state"

	"github.com/stretchr/testify/require"
)

var everyRelease = flag.Bool("releases", false, "upgrade a cluster of every release to this build")

// TestReleases upgrades a cluster of each release: the previous one node by node, and earlier ones
// after a full stop. No response may change, except for windows, which each build derives. In the
// end each replica must have the same windows.
func TestReleases(t *testing.T) {
	if !*everyRelease {
		t.Skip("takes minutes: make upgrade-all")
	}
	for _, r := range released.Releases {
		t.Run(r.Commit, func(t *testing.T) {
			old, err := released.Build(r.Commit, t.TempDir())
			require.NoError(t, err)
			c := newCluster(t, 3, append(released.StoreSettings(), released.PartsSetting)...)
			c.pause = 20 * time.Millisecond
			for _, n := range c.nodes {
				n.bin = old
			}
			c.start()
			if r.Rules > 0 {
				c.awaitRules(r.Rules)
			}
			reads := c.content(r)
			ws := c.writers("w", 4)
			stop := make(chan struct{})
			load := c.load(ws, stop)

			if r == released.Newest() {
				c.rollUpAndBack(old, reads)
			} else {
				c.stopAndUpgrade()
			}
			c.awaitRules(state.NewestRules)
			c.reads(reads, released.Exchange.AboutWindow, c.nodes...)
			close(stop)
			load.Wait()
			c.closeIdle()
			c.check(ws)
			c.replicas(ws, c.answers(c.nodes[0], reads))
		})
	}
}

// rollUpAndBack replaces one node after the other under the hold: by this build, by old, and by this
// build again. Then it removes the hold.
func (c *cluster) rollUpAndBack(old string, reads []released.Exchange) {
	c.t.Helper()
	const hold = "FASTPACA_UPGRADE=hold"
	for _, n := range c.nodes {
		n.env = append(slices.Clip(n.env), hold) // from its next start on
	}
	for _, bin := range []string{"", old, ""} {
		for _, n := range c.nodes {
			c.restart(n, bin)
			c.newCalls()
			c.reads(reads, released.Exchange.AboutWindow, c.nodes...)
		}
	}
	for _, n := range c.nodes {
		n.env = slices.DeleteFunc(n.env, func(v string) bool { return v == hold })
		c.restart(n, "")
	}
}

// stopAndUpgrade stops all nodes, and starts them with this build.
func (c *cluster) stopAndUpgrade() {
	c.t.Helper()
	for _, n := range c.nodes {
		require.NoError(c.t, n.proc.Terminate(30*time.Second))
		n.bin = ""
	}
	c.start()
}

// awaitRules waits until all replicas follow this version of the state machine.
func (c *cluster) awaitRules(rules uint32) {
	c.t.Helper()
	for _, n := range c.nodes {
		c.until("all shards follow the same rules", func() bool { return n.metric("fastpaca_rules") == float64(rules) })
	}
}

// content writes contexts with all policies, and returns the answers to reads of them.
func (c *cluster) content(r released.Release) []released.Exchange {
	c.t.Helper()
	store, err := released.NewStore("released/testdata/store.json")
	require.NoError(c.t, err)
	client := released.NewClient(c.nodes[0].addr.String())
	defer client.Close()
	written := 0
	for _, e := range slices.Concat(store.Writes, store.Padding, store.Last) {
		got, err := client.Do(e)
		require.NoError(c.t, err)
		require.NotEqual(c.t, http.StatusServiceUnavailable, got.Status, "%s %s: %s", e.Method, e.Path, got.Answer)
		if got.Status < 300 { // the others are for newer releases
			written++
		}
	}
	require.Greater(c.t, written, len(store.Writes)/2)
	// The load adds to the list of contexts. A release without edits ignores the parameter
	// view.
	reads := slices.DeleteFunc(append(store.History, store.Windows...), func(e released.Exchange) bool {
		return e.Method != http.MethodGet || strings.HasPrefix(e.Path, "/v1/contexts?") ||
			r.Rules < state.RulesLive && strings.Contains(e.Path, "view=live")
	})
	// Later releases have routes and contexts that this one has not.
	return slices.DeleteFunc(c.answers(c.nodes[0], reads), func(e released.Exchange) bool { return e.Status == http.StatusNotFound })
}

// newCalls creates and edits contexts. Nothing that the previous release does not know may get into
// the log: it would stop there, or not start again.
func (c *cluster) newCalls() {
	c.t.Helper()
	for i := range contexts {
		n := c.nodes[i%len(c.nodes)]
		path := fmt.Sprintf("/v1/contexts/new-%d", i)
		for _, call := range [][3]string{
			{"PUT", "", `{}`},
			{"POST", "/messages", `{"message":{"id":"q1","role":"user","content":"Which train?"}}`},
			{"POST", "/messages?create=true", `{"message":{"role":"user","content":"Which train?"}}`},
			{"POST", "/rewrite", `{"from":"q1","messages":[{"id":"q2","role":"user","content":"Which bus?"}]}`},
			{"POST", "/create", `{}`},
		} {
			_, err := n.call(call[0], path+call[1], []byte(call[2]), nil)
			require.NoError(c.t, err)
		}
	}
}

// answers returns the reads with n's answers.
func (c *cluster) answers(n *node, reads []released.Exchange) []released.Exchange {
	c.t.Helper()
	client := released.NewClient(n.addr.String())
	defer client.Close()
	out := make([]released.Exchange, len(reads))
	for i, e := range reads {
		c.until("a leader answers", func() bool {
			var err error
			out[i], err = client.Do(e)
			require.NoError(c.t, err)
			return out[i].Status != http.StatusServiceUnavailable
		})
	}
	return out
}

func noDifference(released.Exchange, released.Difference) bool { return false }

// reads demands the same answers of each node, apart from the differences that mayDiffer allows.
func (c *cluster) reads(want []released.Exchange, mayDiffer func(released.Exchange, released.Difference) bool, nodes ...*node) {
	c.t.Helper()
	for _, n := range nodes {
		for i, now := range c.answers(n, want) {
			changed := want[i].Changed(now, released.Errors)
			changed = slices.DeleteFunc(changed, func(d released.Difference) bool { return mayDiffer(want[i], d) })
			require.Empty(c.t, changed, "%s %s", want[i].Method, want[i].Path)
		}
	}
}

// replicas stops the cluster, and starts each node as one of its own, which has nothing but its own
// replicas to answer from.
func (c *cluster) replicas(ws []*clusterWriter, want []released.Exchange) {
	c.t.Helper()
	for _, n := range c.nodes {
		require.NoError(c.t, n.proc.Terminate(30*time.Second))
	}
	for _, n := range c.nodes {
		out, err := exec.Command(binary(c.t), "rescue", "--yes", n.dir).CombinedOutput()
		require.NoError(c.t, err, "%s", out)
		n.env = slices.DeleteFunc(n.env, func(v string) bool { return strings.HasPrefix(v, "FASTPACA_CLUSTER_SEED=") })
		n.start()
		c.reads(want, noDifference, n)
		c.check(ws, n)
		require.NoError(c.t, n.proc.Terminate(30*time.Second))
	}
}
