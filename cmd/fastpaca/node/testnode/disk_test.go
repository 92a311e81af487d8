package testnode_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

const (
	idleChats = 36
	hello     = `{"messages":[{"role":"user","content":"hello"}]}`
)

func chatPath(i int) string { return fmt.Sprint("/v1/contexts/chat-", i) }

// startIdle returns a cluster whose chats are on disk only, and a rig for each node. Each chat has
// a message for each text.
func startIdle(t *testing.T, network *memnet.Network, texts ...string) (*testnode.Cluster, []testnode.Rig) {
	c := testnode.New(t, network, 3, map[string]string{"FASTPACA_PARK_AFTER_MS": "1000"})
	for i := range idleChats {
		for _, text := range texts {
			body := `{"messages":[{"role":"user","content":"` + text + `"}],"context":{"token_budget":100000,"metadata":{"user":"u"}}}`
			c.Rig.OK("POST", chatPath(i)+"/messages?create=true", body)
		}
	}
	rigs := []testnode.Rig{c.Rig, c.Rig, c.Rig}
	for i := range rigs {
		rigs[i].URL = c.URLs[i]
		rigs[i].Eventually(func() bool {
			return strings.Contains(rigs[i].OK("GET", "/metrics", nil).Text, fmt.Sprint("fastpaca_shard_contexts_parked ", idleChats))
		})
	}
	return c, rigs
}

// All requests begin before any node knows of the fault, and none is retried.
func TestRequestsLeaveADiskThatHangs(t *testing.T) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		c, rigs := startIdle(t, network, "beagle")
		c.DelayReads(time.Hour, 2)
		var clients sync.WaitGroup
		expect := func(g *testnode.Rig, text string, count int, method, path string, body any, headers ...string) {
			clients.Go(func() {
				began := time.Now()
				res := g.Do(method, path, body, headers...)
				assert.Equal(t, count, strings.Count(res.Text, text), "%s: %d %.300s", path, res.Status, res.Text)
				assert.Less(t, time.Since(began), 2*time.Second, path)
			})
		}
		for i := range idleChats {
			g := &rigs[i%3]
			switch i % 4 {
			case 0:
				expect(g, "hello", 1, "POST", chatPath(i)+"/messages?window=true", hello)
			case 1:
				expect(g, "beagle", 1, "GET", chatPath(i)+"/context", nil)
			case 2:
				expect(g, "beagle", 1, "GET", chatPath(i)+"/messages", nil)
			case 3:
				turn := testnode.Prompted(testnode.Chat, "Be brief.", testnode.User("Hi"))
				expect(g, "re: Hi", 1, "POST", testnode.Chat, turn, "X-Fastpaca-Context", fmt.Sprint("chat-", i))
			}
		}
		for i := range rigs {
			expect(&rigs[i], `"chat-`, idleChats, "GET", "/v1/contexts?limit=100", nil)
			expect(&rigs[i], `"chat-`, idleChats, "GET", "/v1/contexts?metadata[user]=u&limit=100", nil)
			expect(&rigs[i], `"chat-`, idleChats, "GET", "/v1/search?metadata[user]=u&q=beagle&limit=100", nil)
		}
		clients.Wait()

		time.Sleep(2 * time.Second)
		assert.Contains(t, rigs[2].Do("GET", "/health/ready", nil).Text, "reads_hang")
		assert.Contains(t, rigs[0].OK("GET", "/v1/cluster", nil).Text, `"unfit":"reads_hang"`)
		assert.Contains(t, rigs[0].OK("GET", "/metrics", nil).Text, `fastpaca_can_lose{failure="node"} 0`)
		assert.Contains(t, c.Log(), "disk_read_hangs")

		// The sick node wins some of the elections, with writes to idle chats that it has not applied.
		c.Kill(1)
		time.Sleep(4 * time.Second)
		for i := range idleChats {
			rigs[0].OK("POST", chatPath(i)+"/messages", hello)
		}
		assert.NotContains(t, c.Log(), "apply_")

		c.DelayReads(0)
		rigs[0].Eventually(func() bool { return !strings.Contains(rigs[0].OK("GET", "/v1/cluster", nil).Text, "unfit") })
		require.Equal(t, []string{"beagle", "hello", "hello"}, rigs[2].History("chat-0"))
	})
}

// A large message stays on disk when its chat is loaded, so a turn reads it only after its write.
func TestTheWindowOfAWriteLeavesADiskThatHangs(t *testing.T) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		large := strings.Repeat(" something", 7000)
		c, rigs := startIdle(t, network, "beagle"+large, large) // the newest page is always loaded
		for i := range idleChats {
			c.Rig.OK("POST", chatPath(i)+"/messages", hello)
		}
		c.DelayReads(time.Hour, 2)
		var clients sync.WaitGroup
		for i := range idleChats {
			clients.Go(func() {
				g := &rigs[i%3]
				if i%2 == 0 {
					turn := testnode.Prompted(testnode.Chat, "Be brief.", testnode.User("Hi"))
					res := g.Do("POST", testnode.Chat, turn, "X-Fastpaca-Context", fmt.Sprint("chat-", i))
					assert.Contains(t, res.Text, "re: Hi")
					return
				}
				res := g.Do("POST", chatPath(i)+"/messages?window=true", hello)
				assert.Equal(t, 1, strings.Count(res.Text, "beagle"), "%.300s", res.Text)
				assert.Equal(t, 2, strings.Count(res.Text, "hello"), "%.300s", res.Text)
			})
		}
		clients.Wait()
		assert.Contains(t, c.Log(), "node_unfit")
		c.DelayReads(0)
	})
}

// Only one node has a reason to read, so the others have to find out that they are no faster.
func TestEquallySlowDisksMakeNobodyUnfit(t *testing.T) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		c, rigs := startIdle(t, network, "beagle")
		c.DelayReads(300 * time.Millisecond)
		for i := range 12 {
			rigs[0].OK("GET", chatPath(i)+"/context", nil)
		}
		require.Contains(t, rigs[1].OK("GET", "/metrics", nil).Text, `fastpaca_disk_wait_seconds{operation="read"} 0.`)
		require.NotContains(t, c.Log(), "node_unfit")
	})
}
