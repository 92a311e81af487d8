package testnode_test

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
)

func TestNodeOfSeveralWithoutASeedOnlyReads(t *testing.T) {
	const (
		warning  = "FASTPACA_CLUSTER_SEED is empty"
		messages = "/v1/contexts/chat/messages"
	)
	testnode.WithNode(t, nil, func(t *testing.T, node *testnode.Cluster) {
		g, message := &node.Rig, testnode.Doc{"message": testnode.User("Hi")}
		g.OK("POST", messages+"?create=true", message)
		require.NoError(t, node.Stop())
		node.Launch(testnode.Settings(node.ProviderURL, map[string]string{"FASTPACA_CLUSTER_SIZE": "3"}))
		g.Eventually(func() bool { return g.Do("GET", messages, nil).Status == http.StatusOK })

		require.Contains(t, g.Do("GET", "/health/ready", nil).Text, "no_cluster_seed")
		require.Contains(t, node.Log(), warning)
		require.Regexp(t, `"warnings":\["[^"]*`+warning, g.OK("GET", "/v1/cluster", nil).Text)
		require.Contains(t, g.OK("GET", "/metrics", nil).Text, "\nfastpaca_warnings 1\n")
		for path, body := range map[string]any{
			messages:                                message,
			"/v1/contexts/new/messages?create=true": message,
			"/v1/contexts/chat/purge":               nil,
			"/v1/tokens/revoke":                     testnode.Doc{"id": "token"},
			"/v1/gateway/chat" + testnode.Chat:      testnode.Prompted(testnode.Chat, "Be brief.", testnode.User("And?")),
		} {
			result := g.Do("POST", path, body)
			require.Equal(t, http.StatusServiceUnavailable, result.Status, path)
			require.Contains(t, result.Text, "FASTPACA_CLUSTER_SIZE", path)
		}
		require.Equal(t, []string{"Hi"}, g.History("chat"))
	})
}
