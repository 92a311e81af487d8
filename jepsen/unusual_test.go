package jepsen

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/internal/testkit/unusual"
	"github.com/fastpaca/context-store/jepsen/inputs"
	"github.com/fastpaca/context-store/jepsen/released"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

var (
	firstSequence = flag.Uint64("first", 1, "the first seed of TestUnusualRequests")
	sequences     = flag.Uint64("sequences", 10, "the number of seeds of TestUnusualRequests")
)

// send returns the status 0 if there is no response within 20 s.
func (n *node) send(r unusual.Request) (status int, body []byte) {
	status, body, err := inputs.RoundTrip(clientTransport{n.http}, n.url(""), r)
	if err != nil {
		return 0, []byte(err.Error())
	}
	return status, body
}

// clientTransport keeps the timeout of a client.
type clientTransport struct{ *http.Client }

func (c clientTransport) RoundTrip(r *http.Request) (*http.Response, error) { return c.Do(r) }

// stored returns what a node has of a context, without its window.
func (n *node) stored(id string) string {
	_, context := n.send(unusual.Request{Method: "GET", Path: "/v1/contexts/" + id + "?state=true&edits=true"})
	_, messages := n.send(unusual.Request{Method: "GET", Path: "/v1/contexts/" + id + "/messages?from_seq=1&limit=10000"})
	return fmt.Sprintf("%s\n%s", context, messages)
}

func TestUnusualRequests(t *testing.T) {
	sendUnusual(t, 1)
}

func TestUnusualRequestsOnThreeNodes(t *testing.T) {
	suite.Need(t, suite.E2E)
	sendUnusual(t, 3)
}

// sendUnusual sends sequences through all nodes in turn. No request may fail, and each node must
// serve the same contexts, also after kill -9.
func sendUnusual(t *testing.T, size int) {
	c := newCluster(t, size, fmt.Sprint("FASTPACA_CLUSTER_SIZE=", size), "FASTPACA_MAX_BODY_BYTES=1048576")
	c.start()
	c.awaitRules(state.NewestRules)
	want, turn := map[string]string{}, 0
	for seed := *firstSequence; seed < *firstSequence+*sequences; seed++ {
		send := func(r unusual.Request) (int, []byte) {
			turn++
			status, body := c.nodes[turn%size].send(r)
			require.True(t, status >= 200 && status < 500, "seed %d: %.300s: %d %s", seed, r, status, body)
			return status, body
		}
		g := unusual.New(unusual.Seeded(seed), fmt.Sprint("s", seed, "c"))
		for range inputs.Operations {
			send(unusual.Request{Method: "GET", Path: "/v1/contexts/" + g.Step(send) + "/context" + g.WindowQuery()})
		}
		for _, id := range g.Contexts() {
			want[id] = c.nodes[0].stored(id)
		}
	}
	for _, n := range c.nodes {
		n.proc.Kill()
	}
	c.closeIdle()
	c.start()
	for _, n := range c.nodes {
		for id := range want {
			require.Equal(t, want[id], n.stored(id))
		}
	}
}

// Release 39acc05 stops at each of the sequences. This build must open what it leaves behind.
func TestDirectoriesThatFaultsHaveLeft(t *testing.T) {
	suite.Need(t, suite.E2E)
	old, err := released.Build("39acc05", t.TempDir())
	require.NoError(t, err)
	for _, fault := range inputs.Faults() {
		t.Run(fault.Name, func(t *testing.T) {
			t.Parallel()
			n := newNode(t, filepath.Join(t.TempDir(), "data"))
			n.bin = old
			messages := breakNode(n, fault.Requests)
			n.proc.Kill()
			n.spawn()
			awaitEndOfStart(n)
			awaitDamage(n)
			status, _ := n.call("POST", "/v1/contexts/c/messages", appendBody{text("in vain")}, nil)
			require.NotEqual(t, http.StatusCreated, status, "the sequence has not broken the release")
			n.proc.Kill()

			n.bin = ""
			n.http.Timeout = 20 * time.Second
			n.start()
			n.checkHistory("other", map[uint64]string{1: "before"})
			var context struct {
				LastSeq int `json:"last_seq"`
			}
			n.must(http.StatusOK, "GET", "/v1/contexts/c", nil, &context)
			require.Equal(t, messages, context.LastSeq)
			n.must(http.StatusCreated, "POST", "/v1/contexts/c/messages", appendBody{text("after")}, nil)
			n.must(http.StatusOK, "GET", "/v1/contexts/c/context?budget_tokens=100000000000", nil, nil)
		})
	}
}

// awaitEndOfStart waits until a node is ready, exits, logs an error or spins. A node that only
// starts slowly does none of these, and its failures would prove nothing.
func awaitEndOfStart(n *node) {
	const spinning = 2 * time.Second // of CPU time; a start takes a fraction of that
	c := &cluster{t: n.t}
	c.until("the start succeeds or fails", func() bool {
		log, err := os.ReadFile(n.log)
		require.NoError(n.t, err)
		used, err := proc.CPU(n.proc.PID())
		spins := err == nil && used > spinning
		if spins || !n.proc.Alive() || strings.Contains(string(log), `"level":"error"`) {
			return true
		}
		status, _ := n.call("GET", "/health/ready", nil, nil)
		return status == http.StatusOK
	})
}

// awaitDamage waits until the context cannot be read or the node takes no messages, and leaves the
// context as it is. A node that counts its memory as full takes messages until its first count.
func awaitDamage(n *node) {
	fails := func(status int, err error) bool {
		return err != nil || status >= http.StatusInternalServerError
	}
	c := &cluster{t: n.t}
	c.until("the sequence has broken the release", func() bool {
		return fails(n.call("GET", "/v1/contexts/c/context", nil, nil)) ||
			fails(n.call("POST", "/v1/contexts/probe/messages?create=true", appendBody{text("probe")}, nil))
	})
}

// breakNode starts the node and sends the requests. It returns the number of messages that have
// reached the log.
func breakNode(n *node, requests []unusual.Request) (messages int) {
	t := n.t
	c := &cluster{t: t, nodes: []*node{n}}
	if requests[0].Method == "VERSION" {
		n.env = []string{"FASTPACA_UPGRADE=hold"}
	}
	n.start()
	if n.env == nil {
		c.awaitRules(state.RulesKeep) // the newest of that release
	}
	n.must(http.StatusCreated, "PUT", "/v1/contexts/other", map[string]any{}, nil)
	n.must(http.StatusCreated, "POST", "/v1/contexts/other/messages", appendBody{text("before")}, nil)
	n.http.Timeout = 5 * time.Second // a request may hang
	for i, r := range requests {
		switch {
		case r.Method != "VERSION":
			messages += countMessages(t, r)
			if status, _ := n.send(r); status == 0 {
				return messages // with an entry that hangs or crashes
			}
		case i > 0:
			require.NoError(t, n.proc.Terminate(time.Minute))
			n.env = nil
			n.start()
			c.awaitRules(state.RulesKeep)
		}
	}
	if strings.Contains(requests[len(requests)-1].Path, "/purge") {
		c.until("a snapshot has finished the purge", func() bool {
			var receipt struct {
				DoneAt string `json:"done_at"`
			}
			_, err := n.call("GET", "/v1/contexts/c/erasure", nil, &receipt)
			return err == nil && receipt.DoneAt != ""
		})
	}
	return messages
}

func countMessages(t *testing.T, r unusual.Request) int {
	var body struct {
		Message  any
		Messages []any
	}
	if !strings.Contains(r.Path, "/messages") || r.Body == "" {
		return 0
	}
	require.NoError(t, json.Unmarshal([]byte(r.Body), &body))
	if body.Message != nil {
		return 1
	}
	return len(body.Messages)
}
