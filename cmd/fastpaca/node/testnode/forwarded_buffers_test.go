package testnode_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

// A forwarded window passes through pooled buffers on both nodes. None may be reused too early.
func TestForwardedWindowsKeepTheirOwnText(t *testing.T) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		cluster := testnode.New(t, network, 3, nil)
		var clients sync.WaitGroup
		for i, size := range []int{1000, 65_000, 70_000, 100_000, 110_000, 261_500, 300_000} {
			g, path := cluster.Rig, testnode.ContextPath(fmt.Sprint("chat-", i))
			text := strings.Repeat(fmt.Sprint(i), size)
			g.OK("POST", path+"/messages?create=true", `{"message":{"role":"user","token_count":1,"content":"`+text+`"}}`)
			clients.Go(func() {
				for turn := range 9 {
					g.URL = cluster.URLs[turn%3]
					got := g.Do("POST", path+"/messages?window=true&format=openai", `{"message":{"role":"user","content":"More."}}`)
					assert.Equal(t, 201, got.Status)
					assert.True(t, strings.Contains(got.Text, `"`+text+`"`), "chat %d, turn %d", i, turn)
					assert.Equal(t, turn+1, strings.Count(got.Text, "More."))
				}
			})
		}
		clients.Wait()
	})
}
