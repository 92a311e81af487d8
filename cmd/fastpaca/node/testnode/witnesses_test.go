package testnode_test

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

// readsOfAllShards are a user's list, search and recall.
var readsOfAllShards = []string{
	"/v1/contexts?metadata[user]=ann",
	"/v1/search?metadata[user]=ann&q=zebra&limit=50",
	"/v1/contexts/asking/context?recall_tokens=4000&recall_scope=user",
}

// addChatOfAnn creates a chat that each of readsOfAllShards shows with its id.
func addChatOfAnn(g *testnode.Rig, id string) {
	g.OK("PUT", testnode.ContextPath(id), `{"token_budget":32000,"metadata":{"user":"ann"}}`)
	g.OK("POST", testnode.ContextPath(id)+"/messages", testnode.Doc{"message": testnode.User("My zebra is " + id)})
	g.OK("PUT", "/v1/contexts/asking", `{"token_budget":32000,"metadata":{"user":"ann"}}`)
	g.OK("POST", "/v1/contexts/asking/messages", testnode.Doc{"message": testnode.User("Which zebra?")})
}

// getAtOnce is Rig.OK without its sleep. No fake time passes, so no periodic heartbeat is sent.
func getAtOnce(t *testing.T, url string) string {
	request, err := http.NewRequest("GET", url, nil)
	require.NoError(t, err)
	request.Header.Set("Authorization", "Bearer "+testnode.AdminKey)
	response, err := http.DefaultClient.Do(request)
	require.NoError(t, err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	require.Equal(t, http.StatusOK, response.StatusCode, "%s: %s", url, body)
	return string(body)
}

// sumOfCounter adds up the series of all nodes that match a pattern.
func sumOfCounter(t *testing.T, cluster *testnode.Cluster, pattern string) (sum int) {
	synctest.Wait()
	series := regexp.MustCompile(pattern + ` (\d+)\n`)
	for _, url := range cluster.URLs {
		matches := series.FindAllStringSubmatch(getAtOnce(t, url+"/metrics"), -1)
		require.NotEmpty(t, matches, pattern)
		for _, match := range matches {
			value, err := strconv.Atoi(match[1])
			require.NoError(t, err)
			sum += value
		}
	}
	return sum
}

func TestListSearchAndRecallSendNoRaftMessage(t *testing.T) {
	const messages = `fastpaca_peer_messages_total\S*"out"}`
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		cluster := testnode.New(t, network, 3, nil)
		for i, url := range cluster.URLs {
			id := fmt.Sprint("chat", i)
			addChatOfAnn(&cluster.Rig, id) // with a new question, since a recall is pinned for its turn
			time.Sleep(time.Second)
			for _, path := range readsOfAllShards {
				before := sumOfCounter(t, cluster, messages)
				require.Contains(t, getAtOnce(t, url+path), id)
				require.Zero(t, sumOfCounter(t, cluster, messages)-before, "%s through node %d", path, i)
			}
		}
	})
}

func TestListSearchAndRecallSucceedWhileLeadersMove(t *testing.T) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		cluster := testnode.New(t, network, 3, nil)
		requireShown := func(id string, urls []string) {
			for _, url := range urls {
				for _, path := range readsOfAllShards {
					require.Contains(t, getAtOnce(t, url+path), id, path)
				}
			}
		}
		for i := range 4 {
			id := fmt.Sprint("moved", i)
			addChatOfAnn(&cluster.Rig, id)
			cluster.MoveLeader(id)
			began := time.Now()
			requireShown(id, cluster.URLs)
			require.Zero(t, time.Since(began), "a leader without a witness takes the round at once")
		}
		addChatOfAnn(&cluster.Rig, "survivor")
		cluster.Kill(2)
		time.Sleep(10 * time.Second) // split votes can outlast a request
		requireShown("survivor", cluster.URLs[:2])
	})
}
