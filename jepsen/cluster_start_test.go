package jepsen

import (
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

// TestNodesStartedOneByOne starts three nodes as people do, in three terminals and in any order,
// each with its own settings only. None founds a cluster before the others are there, and all end
// up in one.
func TestNodesStartedOneByOne(t *testing.T) {
	suite.Need(t, suite.E2E)
	c := newCluster(t, 3)
	type status struct {
		ClusterID string `json:"cluster_id"`
		Ready     bool
		Nodes     []struct{ Name string }
	}
	look := func(n *node) (s status) {
		code, err := n.call("GET", "/v1/cluster", nil, &s)
		require.NoError(t, err)
		require.Equal(t, 200, code)
		return s
	}
	last, order := c.nodes[1], []*node{c.nodes[2], c.nodes[0]}
	for _, n := range order {
		n.spawn()
		_, err := n.proc.WaitReady(t.Context(), "/health/live", time.Now(), time.Minute)
		require.NoError(t, err)
		// Ten rounds of discovery: a node that founds a cluster alone has done it.
		time.Sleep(2 * time.Second)
	}
	for _, n := range order {
		s := look(n)
		require.Empty(t, s.ClusterID)
		require.False(t, s.Ready)
	}
	last.spawn()
	for _, n := range c.nodes {
		c.ready(n)
	}
	first := look(last)
	require.NotEmpty(t, first.ClusterID)
	require.Len(t, first.Nodes, 3)
	for _, n := range order {
		require.Equal(t, first.ClusterID, look(n).ClusterID)
	}
}
