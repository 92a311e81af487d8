package testnode_test

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

// Like a real process, a killed node can start again at once, whatever it was doing.
func TestRestartDoesNotWaitForTheKilledNode(t *testing.T) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		cluster := testnode.New(t, network, 3, nil)
		g := cluster.Rig
		turn := testnode.Prompted(testnode.Chat, "Be brief.", testnode.User("Hi"))
		g.OK("POST", testnode.Chat, turn, "X-Fastpaca-Context", "kept")

		cluster.Kill(1, 2) // so that the next turns wait for a quorum
		var clients sync.WaitGroup
		defer clients.Wait()
		for i := range 4 {
			clients.Go(func() { g.Do("POST", testnode.Chat, turn, "X-Fastpaca-Context", fmt.Sprint("waiting-", i)) })
		}
		time.Sleep(100 * time.Millisecond)

		var live testnode.Result
		clients.Go(func() {
			time.Sleep(100 * time.Millisecond)
			live = g.Do("GET", "/health/live", nil)
		})
		cluster.Restart()
		clients.Wait()
		require.NoError(t, live.Err)
		require.Equal(t, 200, live.Status)

		time.Sleep(time.Minute) // the end of the killed nodes must not disturb their successors
		require.Equal(t, []string{"Be brief.", "Hi", "re: Hi"}, g.History("kept"))
	})
}
