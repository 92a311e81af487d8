package node_test

import (
	"crypto/x509"
	"encoding/json"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/node"
	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

// statusOf returns a node as the node of the rig sees it. Nodes are numbered from 0.
func statusOf(rig *testnode.Rig, number int) client.Node {
	rig.T.Helper()
	var status client.Cluster
	require.NoError(rig.T, json.Unmarshal([]byte(rig.OK("GET", "/v1/cluster", nil).Text), &status))
	for _, n := range status.Nodes {
		if n.Name == "fastpaca-"+string(rune('1'+number)) {
			return n
		}
	}
	require.FailNow(rig.T, "the status lacks a node")
	return client.Node{}
}

func TestRejectedCertificateIsReportedBeforeARestart(t *testing.T) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		ours, _ := node.NewIssuer(t)
		foreign, _ := node.NewIssuer(t)
		c := testnode.New(t, network, 3, ours(t.TempDir(), x509.ExtKeyUsageServerAuth))
		dir := t.TempDir()
		require.NoError(t, c.Stop(2))
		c.Start(testnode.Settings(c.ProviderURL, ours(dir)), 2)
		require.NotContains(t, c.Log(), "peer_connect_rejected")

		foreign(dir)
		c.Rig.Eventually(func() bool { return len(statusOf(&c.Rig, 2).Warnings) == 2 && statusOf(&c.Rig, 2).Rejected == "tls" })
		third := statusOf(&c.Rig, 2)
		require.True(t, third.Alive, "the old connections last")
		require.Contains(t, third.Warnings[0], "certificate signed by unknown authority")
		require.Contains(t, c.Log(), `"level":"error","type":"peer_connect_rejected"`)
		require.Contains(t, c.Rig.OK("GET", "/metrics", nil).Text, `fastpaca_peer_connect_rejected{peer="fastpaca-3",reason="tls"} 1`)

		ours(dir)
		c.Rig.Eventually(func() bool {
			status := c.Rig.OK("GET", "/v1/cluster", nil).Text
			return !strings.Contains(status, "rejected")
		})
	})
}

func TestNodeWithAnotherSecretIsNotCalledDown(t *testing.T) {
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		c := testnode.New(t, network, 3, nil)
		require.NoError(t, c.Stop(2))
		c.Launch(testnode.Settings(c.ProviderURL, map[string]string{"FASTPACA_CLUSTER_SECRET": "another-secret"}), 2)
		c.Rig.Eventually(func() bool { return statusOf(&c.Rig, 2).Rejected == "secret" })
		third := c.Rig
		third.URL = c.URLs[2]
		third.Eventually(func() bool { return statusOf(&third, 0).Rejected == "secret" })
		require.NotContains(t, c.Log()+third.OK("GET", "/v1/cluster", nil).Text, "another-secret")

		require.NoError(t, c.Stop(2))
		c.Rig.Eventually(func() bool { return statusOf(&c.Rig, 2).Rejected == "" })
		require.False(t, statusOf(&c.Rig, 2).Alive)
	})
}
