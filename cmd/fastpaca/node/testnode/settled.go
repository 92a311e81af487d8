package testnode

import (
	"encoding/json"

	"github.com/fastpaca/context-store/cluster/place"
)

// status is a part of GET /v1/cluster.
type status struct {
	Ready bool
	Rules struct {
		InForce int `json:"in_force"`
		Newest  int
	}
	Nodes []struct {
		ID   uint64
		Name string
	}
	Leaders []struct{ Leader string }
}

// AwaitSettled waits until the one or three nodes at these URLs have the newest state machine version,
// and each shard has the leader that it will keep. Only a leader knows of locks and lost responses.
func (g *Rig) AwaitSettled(urls ...string) {
	g.T.Helper()
	each := *g
	for _, address := range urls {
		each.URL = address
		g.Eventually(func() bool {
			var s status
			err := json.Unmarshal([]byte(each.Do("GET", "/v1/cluster", nil).Text), &s)
			return err == nil && s.Ready && s.Rules.InForce == s.Rules.Newest && len(s.Nodes) == len(urls) && s.isBalanced()
		})
	}
}

// isBalanced reports whether the balancer has nothing left to move. Each node has every shard.
func (s *status) isBalanced() bool {
	var m place.Map
	names := map[uint64]string{}
	for _, n := range s.Nodes {
		names[n.ID] = n.Name
		m.Nodes = append(m.Nodes, place.Node{ID: n.ID, State: place.Active})
		for shard := range m.Replicas {
			m.Replicas[shard] = append(m.Replicas[shard], n.ID)
		}
	}
	for shard, id := range place.Leaders(&m, func(uint64) bool { return true }) {
		if s.Leaders[shard].Leader != names[id] {
			return false
		}
	}
	return true
}
