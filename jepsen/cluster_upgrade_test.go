package jepsen

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/jepsen/released"
	"github.com/fastpaca/context-store/shard/state"

	"github.com/stretchr/testify/require"
)

// The window of a loops context: the tool step makes room for the exchange that "Bergen" refers to.
// The first release returned its four newest messages.
var (
	windowBefore = []uint64{3, 4, 5, 6}
	windowAfter  = []uint64{1, 2, 3, 6}
)

// TestUpgradeAfterFullStop stops three nodes of the first release, and starts two of them with this
// build. They must serve all data while the third stays dead, and refuse it with its old build.
func TestUpgradeAfterFullStop(t *testing.T) {
	suite.Need(t, suite.E2E)
	t.Parallel() // mostly waits for the cluster
	old, err := released.Build(released.Releases[0].Commit, t.TempDir())
	require.NoError(t, err)
	c := newCluster(t, 3, "FASTPACA_TAIL_KEEP=20")
	n1, n2, n3 := c.nodes[0], c.nodes[1], c.nodes[2]
	for _, n := range c.nodes {
		n.bin = old
	}
	c.start()
	c.loops("before")
	c.windows("before", windowBefore, c.nodes...)
	c.long("long")
	n3.proc.Kill()
	for _, n := range []*node{n1, n2} {
		require.NoError(t, n.proc.Terminate(30*time.Second))
		n.bin = ""
	}

	env := n1.env
	n1.env = append(slices.Clip(env), "FASTPACA_UPGRADE=hold")
	require.Contains(t, n1.refuses(), "without FASTPACA_UPGRADE=hold")
	n1.env = env

	n1.spawn()
	n2.spawn()
	for _, n := range []*node{n1, n2} {
		c.until("two nodes raise their shards", func() bool {
			code, err := n.call("GET", "/health/ready", nil, nil)
			return err == nil && code == http.StatusOK && n.metric("fastpaca_rules") == state.ServedRules
		})
	}
	c.windows("before", windowAfter, n1, n2)
	require.Len(t, n1.history("long"), longMessages)
	n2.must(http.StatusCreated, "POST", "/v1/contexts/long/messages", appendBody{text("after")}, nil)

	n3.spawn()
	c.awaitLog(n1, "stop all nodes")
	c.awaitLog(n3, "upgrade the older")
	n3.proc.Kill()

	n3.bin = ""
	n3.spawn()
	c.ready(n3)
	c.awaitRules(state.NewestRules)
	c.windows("before", windowAfter, c.nodes...)
	require.Len(t, n3.history("long"), longMessages+1)
}

// TestClusterUpgrade replaces three nodes of the previous release one after the other, under load.
// Under the hold, a node can roll back, and take the snapshots of this build.
func TestClusterUpgrade(t *testing.T) {
	suite.Need(t, suite.E2E)
	t.Parallel()
	previous := released.Newest()
	old, err := released.Build(previous.Commit, t.TempDir())
	require.NoError(t, err)
	c := newCluster(t, 3, "FASTPACA_TAIL_KEEP=20")
	n1, n2, n3 := c.nodes[0], c.nodes[1], c.nodes[2]
	for _, n := range c.nodes {
		n.bin = old
	}
	c.start()
	c.awaitRules(previous.Rules)
	c.loops("before")
	c.large()
	ws := c.writers("w", 4)
	c.pause = 20 * time.Millisecond
	stop := make(chan struct{})
	load := c.load(ws, stop)

	env := n2.env
	n2.env = append(slices.Clip(env), "FASTPACA_UPGRADE=hold")
	for _, n := range c.nodes {
		c.restart(n, "")
		c.windows("before", windowAfter, c.nodes...)
		c.sidebars("before", n)
	}
	c.long("long")
	for _, file := range []string{"fastpaca_shard_snapshots_total", "fastpaca_history_written_bytes_total"} {
		c.until("the new version has written files of all kinds", func() bool { return n1.metric(file) > 0 })
	}
	c.restart(n1, old) // reads what the new version wrote
	require.Len(t, n1.history("long"), longMessages)
	require.NoError(t, n3.proc.Terminate(30*time.Second))
	require.NoError(t, os.RemoveAll(n3.dir))
	n3.bin = old
	n3.spawn() // takes snapshots of the new version
	c.ready(n3)
	c.until("n3 has snapshots of n2", func() bool { return n2.metric("fastpaca_raft_snapshots_sent_total") > 0 })
	require.EqualValues(t, previous.Rules, n2.metric("fastpaca_rules"))
	c.loops("between")

	n2.env = env
	for _, n := range c.nodes {
		c.restart(n, "")
	}
	c.awaitRules(state.NewestRules)
	c.loops("after")
	if previous.Rules < state.NewestRules {
		c.refusesOld(old)
		c.tooLate(n3, old)
	}
	for _, n := range c.nodes { // each time others lead, and answer from their replicas
		for _, name := range []string{"before", "between", "after"} {
			c.windows(name, windowAfter, c.nodes...)
		}
		c.restart(n, "")
	}
	close(stop)
	load.Wait()
	c.closeIdle()
	c.check(ws)
}

// sidebars pages through a folded list by the newest message on an upgraded node, whoever leads. No chat
// of loops was renamed, so the result is that of updated_at.
func (c *cluster) sidebars(name string, n *node) {
	c.t.Helper()
	list := func(order string) (ids []string) {
		for cursor, more := "", true; more; {
			var page struct {
				Contexts []struct{ ID string }
				Next     string `json:"next_cursor"`
			}
			c.until("a page of the list", func() bool {
				code, err := n.call("GET", "/v1/contexts?fold=true&limit=5&prefix="+name+"-&order="+order+"&cursor="+cursor, nil, &page)
				return err == nil && code == http.StatusOK
			})
			for _, row := range page.Contexts {
				ids = append(ids, row.ID)
			}
			cursor, more = page.Next, page.Next != ""
		}
		return ids
	}
	byMessage := list("-last_message_at")
	require.Len(c.t, byMessage, contexts)
	require.Equal(c.t, list("-updated_at"), byMessage)
}

// awaitLog waits until the log of n has a text.
func (c *cluster) awaitLog(n *node, text string) {
	c.t.Helper()
	c.until("a log has "+text, func() bool {
		log, err := os.ReadFile(n.log)
		require.NoError(c.t, err)
		return strings.Contains(string(log), text)
	})
}

// restart ends n as an operator does, and starts it with the program bin (see node.bin).
func (c *cluster) restart(n *node, bin string) {
	c.t.Helper()
	require.NoError(c.t, n.proc.Terminate(30*time.Second))
	n.bin = bin
	n.spawn()
	c.ready(n)
}

// until waits until f holds.
func (c *cluster) until(what string, f func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(60 * time.Second); !f(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("not within a minute: %s", what)
		}
	}
}

// contexts is how many loops writes under one name: enough that each node leads shards of some.
const contexts = 12

// loops writes conversations of six messages with 10 tokens each, and a budget of 45. Tool messages
// are the reason why the rules were changed.
func (c *cluster) loops(name string) {
	c.t.Helper()
	body := []byte(`{"messages":[` + strings.Join([]string{
		`{"role":"user","token_count":10,"parts":[{"type":"text","text":"Which train?"}]}`,
		`{"role":"assistant","token_count":10,"parts":[{"type":"text","text":"Where to?"}]}`,
		`{"role":"user","token_count":10,"parts":[{"type":"text","text":"Bergen"}]}`,
		`{"role":"assistant","token_count":10,"parts":[{"type":"tool_call","tool_call_id":"c1","name":"trains","input":{}}]}`,
		`{"role":"tool","token_count":10,"parts":[{"type":"tool_result","tool_call_id":"c1","output":"10:02"}]}`,
		`{"role":"assistant","token_count":10,"parts":[{"type":"text","text":"The one at 10:02."}]}`,
	}, ",") + `]}`)
	for i := range contexts {
		path := fmt.Sprintf("/v1/contexts/%s-%d", name, i)
		n := c.nodes[i%len(c.nodes)]
		c.until("a context is created", func() bool {
			code, err := n.call("PUT", path, map[string]any{"token_budget": 45}, nil)
			return err == nil && code == http.StatusCreated
		})
		c.until("its messages are appended", func() bool {
			code, err := n.call("POST", path+"/messages?if_version=0", body, nil)
			return err == nil && (code == http.StatusCreated || code == http.StatusConflict)
		})
	}
}

// large writes contexts of which the shards cut their logs: who comes later needs a snapshot.
func (c *cluster) large() {
	c.t.Helper()
	for i := range contexts {
		path := fmt.Sprintf("/v1/contexts/large-%d", i)
		c.nodes[0].must(http.StatusCreated, "PUT", path, map[string]any{}, nil)
		for range 6 {
			c.nodes[0].must(http.StatusCreated, "POST", path+"/messages", appendBody{text(strings.Repeat("large ", 8000))}, nil)
		}
	}
}

// longMessages are the messages of a context that is larger than what a shard keeps in memory.
const longMessages = 60

// long writes such a context, so that nodes move its older messages to history files.
func (c *cluster) long(id string) {
	c.t.Helper()
	policy := map[string]any{"strategy": "last_n", "config": map[string]any{"limit": 5}}
	path := "/v1/contexts/" + id
	c.nodes[0].must(http.StatusCreated, "PUT", path, map[string]any{"token_budget": 100, "policy": policy}, nil)
	for range longMessages {
		c.nodes[0].must(http.StatusCreated, "POST", path+"/messages", appendBody{text(strings.Repeat("large ", 8000))}, nil)
	}
}

// windows demands of each node the same seqs for all contexts of a name.
func (c *cluster) windows(name string, want []uint64, nodes ...*node) {
	c.t.Helper()
	for i := range contexts {
		for _, n := range nodes {
			var got struct{ Messages []message }
			c.until("a window is read", func() bool {
				code, err := n.call("GET", fmt.Sprintf("/v1/contexts/%s-%d/context", name, i), nil, &got)
				return err == nil && code == http.StatusOK
			})
			var seqs []uint64
			for _, m := range got.Messages {
				seqs = append(seqs, m.Seq)
			}
			require.Equal(c.t, want, seqs, "%s-%d", name, i)
		}
	}
}

// tooLate starts the program bin, of an older version, on data that follows newer rules. It must
// say why it cannot, and do no harm.
func (c *cluster) tooLate(n *node, bin string) {
	c.t.Helper()
	require.NoError(c.t, n.proc.Terminate(30*time.Second))
	n.bin = bin
	require.Regexp(c.t, "install the newer release", n.refuses())
	n.bin = ""
	n.spawn()
	c.ready(n)
}

// refusesOld starts one more node, of an older version, which must not get a place in the cluster.
func (c *cluster) refusesOld(bin string) {
	c.t.Helper()
	n := newNode(c.t, c.t.TempDir(), append(smallEnv, "FASTPACA_NODE_NAME=late", "FASTPACA_CLUSTER_SEED="+c.nodes[0].addr.String())...)
	n.bin = bin
	n.spawn()
	c.awaitLog(n, "too old for this cluster")
	n.proc.Kill()
}

// metric reads a number without labels from /metrics.
func (n *node) metric(name string) float64 {
	n.t.Helper()
	resp, err := n.http.Get(n.url("/metrics"))
	require.NoError(n.t, err)
	defer resp.Body.Close()
	text, err := io.ReadAll(resp.Body)
	require.NoError(n.t, err)
	line := regexp.MustCompile(`(?m)^` + name + ` (\S+)$`).FindSubmatch(text)
	require.NotNil(n.t, line, "there is no metric %s", name)
	value, err := strconv.ParseFloat(string(line[1]), 64)
	require.NoError(n.t, err)
	return value
}
