package testnode_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

const (
	userChats   = 80
	recallQuery = "recall_tokens=2000&recall_scope=user"
)

// storeChat stores a chat of a user with a message for each text.
func storeChat(g *testnode.Rig, id, user string, texts ...string) {
	var messages []testnode.Doc
	for _, text := range texts {
		messages = append(messages, testnode.Doc{"role": "user", "content": text, "token_count": len(text) / 4})
	}
	settings := testnode.Doc{"token_budget": 1_000_000, "metadata": testnode.Doc{"user": user}}
	g.OK("POST", testnode.ContextPath(id)+"/messages?create=true", testnode.Doc{"messages": messages, "context": settings})
}

// storeUserChats stores the chats of the user u. Only the oldest has the name of the beagle.
func storeUserChats(g *testnode.Rig) {
	storeChat(g, "oldest", "u", "My beagle is called Biscuit.")
	for i := 1; i < userChats; i++ {
		storeChat(g, fmt.Sprint("chat-", i), "u", numberedTexts(1, 1000)...)
	}
}

func numberedTexts(count, bytes int) (texts []string) {
	for i := range count {
		texts = append(texts, fmt.Sprint(i, strings.Repeat(" word", bytes/5)))
	}
	return texts
}

func awaitAllIdle(g *testnode.Rig, chats int) {
	g.Eventually(func() bool {
		return strings.Contains(g.OK("GET", "/metrics", nil).Text, fmt.Sprintln("fastpaca_shard_contexts_parked", chats))
	})
}

// In fake time only the disk takes time, so a request's duration counts the reads that it has
// waited for one after the other.
func TestSerialDiskReads(t *testing.T) {
	const readTime = 50 * time.Millisecond
	// The gates of many chats allow for a first read that finds out that the disk is slow.
	gates := []struct {
		name, path, has string
		reads           int
	}{
		{"a chat of 200,000 tokens", "/v1/contexts/long/context", "199 word", 4},
		{"a chat of large messages", "/v1/contexts/large/context?format=openai", "11 word", 3},
		{"a user's list", "/v1/contexts?metadata[user]=u&limit=50", "chat-40", 3},
		{"a search", "/v1/search?metadata[user]=u&q=beagle", "Biscuit", 4},
		{"recall", "/v1/contexts/new/context?" + recallQuery, "Biscuit", 5},
	}
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		c := testnode.New(t, network, 1, map[string]string{"FASTPACA_PARK_AFTER_MS": "1000"})
		g := &c.Rig
		storeUserChats(g)
		storeChat(g, "long", "other", numberedTexts(200, 4000)...)
		storeChat(g, "large", "other", numberedTexts(12, 70_000)...)
		storeChat(g, "new", "u", "What is my beagle called?")
		awaitAllIdle(g, userChats+3)
		for _, gate := range gates {
			c.DelayReads(readTime)
			began := time.Now()
			got := g.OK("GET", gate.path, nil).Text
			assert.LessOrEqual(t, int(time.Since(began)/readTime), gate.reads, gate.name)
			assert.Contains(t, got, gate.has)

			c.DelayReads(0)
			assert.Equal(t, g.OK("GET", gate.path, nil).Text, got, gate.name)
		}
	})
}

func TestASearchLeavesADiskThatHangsWhileItReadsAhead(t *testing.T) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		const search = "/v1/search?metadata[user]=u&q=beagle&limit=100"
		c, rigs := startIdle(t, network, "beagle")
		c.DelayReads(50 * time.Millisecond)
		began := time.Now()
		want := c.Rig.OK("GET", search, nil).Text
		require.Equal(t, idleChats, strings.Count(want, `"chat-`))
		require.Less(t, time.Since(began), 150*time.Millisecond, "all nodes read ahead")

		c.DelayReads(time.Hour, 2)
		require.Equal(t, want, rigs[2].OK("GET", search, nil).Text)
		require.Less(t, time.Since(began), 3*time.Second)
	})
}

func TestRecordSaysThatRecallRanOutOfTime(t *testing.T) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		c := testnode.New(t, network, 1, map[string]string{"FASTPACA_PARK_AFTER_MS": "1000"})
		g := &c.Rig
		storeUserChats(g)
		awaitAllIdle(g, userChats)
		ask := func(id string) (sent, stored string) {
			storeChat(g, id, "u", "Hello")
			turn := testnode.Prompted(testnode.Chat, "Be brief.", testnode.User("What is my beagle called?"))
			g.OK("POST", testnode.Chat, turn, "X-Fastpaca-Context", id, "X-Fastpaca-Window", recallQuery)
			return fmt.Sprint(g.Last().Texts()), g.OK("GET", testnode.ContextPath(id)+"/messages", nil).Text
		}
		c.DelayReads(800 * time.Millisecond)
		sent, stored := ask("late")
		require.NotContains(t, sent, "Biscuit")
		require.Contains(t, stored, `"recall_partial":true`)

		// The later steps of a turn keep its quotation, however fast the disk is by then.
		storeChat(g, "steps", "u", "What is my beagle called?")
		for range 2 {
			window := g.OK("GET", "/v1/contexts/steps/context?record=true&"+recallQuery, nil).Text
			require.NotContains(t, window, "Biscuit")
			require.Contains(t, window, `"recall_partial":true`)
			c.DelayReads(0)
		}

		sent, stored = ask("in-time")
		require.Contains(t, sent, "Biscuit")
		require.NotContains(t, stored, "recall_partial")
	})
}
