package testnode_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

func TestDigestsSpareTheDiskUntilAChatChanges(t *testing.T) {
	testnode.WithNode(t, map[string]string{"FASTPACA_PARK_AFTER_MS": "1000"}, func(t *testing.T, c *testnode.Cluster) {
		const readTime = 50 * time.Millisecond
		g := &c.Rig
		search := func(want string, readsDisk bool) {
			t.Helper()
			awaitAllIdle(g, 1)
			c.DelayReads(readTime)
			defer c.DelayReads(0)
			began := time.Now()
			require.Contains(t, g.OK("GET", "/v1/search?metadata[user]=u&q=beagle", nil).Text, want)
			require.Equal(t, readsDisk, time.Since(began) >= readTime)
		}
		storeChat(g, "chat", "u", "My beagle is called Biscuit.")
		search("Biscuit", true)
		search("Biscuit", true)
		search("Biscuit", false)

		storeChat(g, "chat", "u", "My other beagle is called Waffle.")
		search("Waffle", true)
		search("Waffle", false)

		g.OK("PATCH", "/v1/contexts/chat/metadata", `{"metadata":{"title":"Dogs"}}`)
		search("Dogs", true)
		search("Dogs", false)
	})
}
