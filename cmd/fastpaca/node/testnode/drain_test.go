package testnode_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

var streamedTurn = testnode.Doc{"model": "gpt-5", "stream": true, "messages": []testnode.Doc{testnode.User("Hello")}}

// drainedNode is a node of three that has just become empty, while it streams a reply.
type drainedNode struct {
	testnode.Rig
	other  testnode.Rig
	path   string
	reply  *http.Response
	resume func()
}

func drainDuringReply(t *testing.T, network *memnet.Network, node int, settings map[string]string) *drainedNode {
	cluster := testnode.New(t, network, 3, settings)
	d := &drainedNode{Rig: cluster.Rig, other: cluster.Rig, path: fmt.Sprint("/v1/cluster/nodes/fastpaca-", node+1)}
	d.URL, d.other.URL = cluster.URLs[node], cluster.URLs[(node+1)%3]
	_, d.resume = d.Pause()
	var err error
	d.reply, err = d.Open(t.Context(), "POST", testnode.Chat, streamedTurn, "X-Fastpaca-Context", "chat")
	require.NoError(t, err)
	t.Cleanup(func() { d.reply.Body.Close() })

	d.other.OK("POST", d.path+"/drain", nil)
	d.Eventually(func() bool { return d.reason() != "" })
	require.Equal(t, "drained", d.reason())
	_, shards, _ := strings.Cut(d.other.OK("GET", "/v1/cluster", nil).Text, `"leaders":`)
	require.NotContains(t, shards, fmt.Sprint("fastpaca-", node+1), "it is ready until it is empty")
	return d
}

func (d *drainedNode) reason() string {
	reason, _ := d.Do("GET", "/health/ready", nil).Body()["reason"].(string)
	return reason
}

// writeEndsConnection makes a write, which must succeed.
func (d *drainedNode) writeEndsConnection() bool {
	response, err := d.Open(d.T.Context(), "POST", "/v1/contexts/c/messages?create=true", testnode.Doc{"message": testnode.User("x")})
	require.NoError(d.T, err)
	defer response.Body.Close()
	require.Equal(d.T, http.StatusCreated, response.StatusCode)
	return response.Close
}

func (d *drainedNode) turnStatus() int {
	return d.Do("POST", testnode.Chat, streamedTurn, "X-Fastpaca-Context", "another").Status
}

func TestADrainedNodeFinishesItsReplies(t *testing.T) {
	for name, node := range map[string]int{"the coordinator": 0, "another node": 2} {
		t.Run(name, func(t *testing.T) {
			testnode.Run(t, func(t *testing.T, network *memnet.Network) {
				d := drainDuringReply(t, network, node, nil)
				require.True(t, d.writeEndsConnection())
				require.Equal(t, 200, d.turnStatus(), "load balancers do not know yet")

				time.Sleep(20 * time.Second)
				require.Equal(t, "drained", d.reason())
				require.Equal(t, 503, d.turnStatus())
				returned := d.Do("POST", testnode.Chat, streamedTurn, "X-Fastpaca-Proxy", "nginx")
				require.Equal(t, "@fastpaca", returned.Header.Get("X-Accel-Redirect"))

				d.resume()
				_, err := io.ReadAll(d.reply.Body)
				require.NoError(t, err)
				require.Equal(t, []string{"Hello", "Half and the rest"}, d.other.History("chat"))
				d.Eventually(func() bool { return d.reason() == "removed" })
			})
		})
	}
}

func TestAnEndlessReplyDoesNotKeepADrainedNode(t *testing.T) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		d := drainDuringReply(t, network, 2, map[string]string{"FASTPACA_SHUTDOWN_TIMEOUT_MS": "5000"})
		d.Eventually(func() bool { return d.reason() == "removed" })
	})
}

func TestUndrainRestoresReadiness(t *testing.T) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		d := drainDuringReply(t, network, 2, nil)
		time.Sleep(15 * time.Second)
		require.Equal(t, 503, d.turnStatus())

		d.other.OK("POST", d.path+"/undrain", nil)
		d.Eventually(func() bool { return d.reason() == "" })
		require.False(t, d.writeEndsConnection())
		require.Equal(t, 200, d.turnStatus())
		d.resume()
	})
}
