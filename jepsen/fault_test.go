package jepsen

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// buildPlanted builds the server with the bugs of internal/planted.
var buildPlanted = sync.OnceValues(func() (string, error) {
	path := filepath.Join(builtDir, "fastpaca-planted")
	out, err := exec.Command("go", "build", "-tags", "planted", "-ldflags=-s -w", "-o", path, "../cmd/fastpaca").CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return path, nil
})

// victim is the context whose append meets the planted bug.
const victim = "victim"

// buggy is a cluster under load whose nodes all have one planted bug.
type buggy struct {
	*cluster
	bin, bug  string
	neighbors []*clusterWriter // the victim, and another context of its shard
	others    []*clusterWriter // of other shards
	stopLoad  func()
}

func newBuggy(t *testing.T, size int, bug string) *buggy {
	suite.Need(t, suite.E2E)
	t.Parallel()
	bin, err := buildPlanted()
	require.NoError(t, err)
	c := &buggy{cluster: newCluster(t, size, fmt.Sprint("FASTPACA_CLUSTER_SIZE=", size), "FASTPACA_PLANT="+bug), bin: bin, bug: bug}
	c.pause = 20 * time.Millisecond
	for _, n := range c.nodes {
		n.bin = bin
	}
	c.start()
	c.awaitRules(state.NewestRules)
	shard := state.Of([]byte(victim))
	c.others = slices.DeleteFunc(c.writers("w", 8), func(w *clusterWriter) bool { return state.Of([]byte(w.id)) == shard })
	for i, id := 0, victim; len(c.neighbors) < 2; i, id = i+1, fmt.Sprint("neighbor-", i) {
		if state.Of([]byte(id)) == shard {
			c.nodes[0].must(http.StatusCreated, "POST", "/v1/contexts/"+id+"/messages?create=true", appendBody{text("before")}, nil)
			c.neighbors = append(c.neighbors, &clusterWriter{id: id, acked: map[uint64]string{1: "before"}})
		}
	}
	stop := make(chan struct{})
	load := c.load(c.others, stop)
	c.stopLoad = sync.OnceFunc(func() {
		close(stop)
		load.Wait()
	})
	t.Cleanup(c.stopLoad)
	return c
}

// command runs fastpaca, with the bug.
func (c *buggy) command(args ...string) (string, error) {
	cmd := exec.Command(c.bin, args...)
	cmd.Env = append(os.Environ(), "FASTPACA_PLANT="+c.bug)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// trigger sends the fatal append, and waits until every node names it.
func (c *buggy) trigger(kind, event string) {
	go func() { // a stuck node never responds
		status, _ := c.nodes[0].call("POST", "/v1/contexts/"+victim+"/messages", appendBody{text(c.bug)}, nil)
		assert.NotEqual(c.t, http.StatusCreated, status)
	}()
	quorum := len(c.nodes)/2 + 1
	for _, n := range c.nodes {
		var health struct{ Faults []client.Fault }
		c.until("readiness names the entry on most nodes", func() bool {
			_, err := n.call("GET", "/health/ready", nil, &health)
			return err == nil && len(health.Faults) >= quorum
		})
		f := health.Faults[0]
		require.Equal(c.t, []any{kind, victim, int64(state.Of([]byte(victim)))}, []any{f.Kind, f.ContextID, f.Shard})
		require.Contains(c.t, f.Stack, "planted.InApply")

		status, err := c.command("status", "--addr", n.url(""))
		require.NoError(c.t, err, status)
		require.Contains(c.t, status, fmt.Sprintf(`%s: shard %d, entry %d (append of context "victim"): %s`, f.Node, f.Shard, f.Entry, kind))
		require.Contains(c.t, status, "planted.InApply")
	}
	logs := 0
	for _, n := range c.nodes {
		log, err := os.ReadFile(n.log)
		require.NoError(c.t, err)
		for line := range strings.Lines(string(log)) {
			if strings.Contains(line, event) && strings.Contains(line, `"victim"`) && strings.Contains(line, "planted.InApply") {
				logs++
			}
		}
	}
	require.GreaterOrEqual(c.t, logs, quorum)
}

// each runs f for all nodes at once.
func (c *buggy) each(f func(n *node)) {
	var all sync.WaitGroup
	for _, n := range c.nodes {
		all.Go(func() { f(n) })
	}
	all.Wait()
	if c.t.Failed() {
		c.t.FailNow()
	}
}

// rescue follows docs/recovery.md, and checks that nothing but the append is lost.
func (c *buggy) rescue(flags ...string) {
	c.each(func(n *node) {
		_ = n.proc.Terminate(time.Minute) // a stuck node exits with 3
		assert.False(c.t, n.proc.Alive())
	})
	c.stopLoad()
	var said sync.Map
	c.each(func(n *node) {
		out, err := c.command(slices.Concat([]string{"rescue", "--yes"}, flags, []string{n.dir})...)
		assert.NoError(c.t, err, out)
		said.Store(n, out)
	})
	skipped := 0
	for _, out := range said.Range {
		skipped += strings.Count(out.(string), `: the append of context "victim" has no effect`)
	}
	require.Greater(c.t, skipped, len(c.nodes)/2)

	c.closeIdle()
	c.start()
	c.check(slices.Concat(c.neighbors, c.others))
	for _, w := range c.neighbors {
		var got appended
		c.nodes[0].must(http.StatusCreated, "POST", "/v1/contexts/"+w.id+"/messages", appendBody{text("after")}, &got)
		require.EqualValues(c.t, 2, got.Seq)
	}
}

// requireOthersServe checks that each node is ready and takes writes for other shards.
func (c *buggy) requireOthersServe() {
	for _, n := range c.nodes {
		var health struct {
			Unavailable int `json:"unavailable_shards"`
		}
		c.until("the node is ready, without one shard", func() bool {
			status, _ := n.call("GET", "/health/ready", nil, &health)
			return status == http.StatusOK && health.Unavailable == 1
		})
		n.must(http.StatusOK, "PUT", "/v1/contexts/"+c.others[0].id, map[string]any{}, nil)
		n.must(http.StatusServiceUnavailable, "GET", "/v1/contexts/"+victim+"/tail", nil, nil)
	}
}

func TestPlantedPanicOnThreeNodes(t *testing.T) {
	c := newBuggy(t, 3, "apply_panics")
	c.trigger("panic", "apply_failed")
	c.requireOthersServe()
	c.stopLoad()
	acked, _, silence := totals(c.others)
	sent := 0
	for _, w := range c.others {
		sent += w.sent
	}
	t.Logf("other shards: %d of %d appends acknowledged, longest silence %s", acked, sent, silence.Round(time.Millisecond))
	require.Less(t, silence, 5*time.Second, "the other shards go on")
	c.rescue("--skip")
}

func TestPlantedLoopOnThreeNodes(t *testing.T) {
	c := newBuggy(t, 3, "apply_hangs")
	c.trigger("stuck", "apply_stuck")
	stuck := 0
	for _, n := range c.nodes {
		var health struct{ Reason string }
		if status, _ := n.call("GET", "/health/ready", nil, &health); status == http.StatusServiceUnavailable && health.Reason == "apply_stuck" {
			stuck++
		}
	}
	require.GreaterOrEqual(t, stuck, 2)
	c.rescue("--skip")
}

func TestPlantedPanicOnOneNode(t *testing.T) {
	c := newBuggy(t, 1, "apply_panics")
	n := c.nodes[0]
	c.trigger("panic", "apply_failed")
	n.proc.Kill()
	for _, args := range [][]string{{"verify"}, {"rescue"}, {"rescue", "--skip"}} {
		out, err := c.command(append(args, n.dir)...)
		require.Equal(t, args[0] == "verify", err != nil, out)
		require.Contains(t, out, `(append of context "victim"): panic: a planted bug`)
	}
	n.start() // the reports have changed nothing
	c.requireOthersServe()
	c.rescue()
}
