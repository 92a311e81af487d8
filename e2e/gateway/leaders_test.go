package gateway

import (
	"fmt"

	"github.com/fastpaca/context-store/shard/state"
)

// underOneLeader holds a conversation, and returns its id. If its shard changes the leader meanwhile,
// it starts over with another id. Only the leader knows of locks and lost responses, and a new
// cluster is still spreading its leaders.
func (g *rig) underOneLeader(prefix string, converse func(id string)) string {
	const attempts = 8
	for attempt := range attempts {
		id := fmt.Sprint(prefix, "-", attempt)
		before := g.termOf(id)
		converse(id)
		if g.termOf(id) == before {
			return id
		}
		g.t.Logf("the leader of %s has changed", id)
	}
	g.t.Fatalf("the leader has changed in each of %d conversations", attempts)
	return ""
}

// termOf returns the Raft term of a context's shard, once that has a leader.
func (g *rig) termOf(id string) (term float64) {
	g.eventually(func() bool {
		shards := g.ok("GET", "/v1/cluster", nil).body["leaders"].([]any)
		term = shards[state.Of([]byte(id))].(doc)["term"].(float64)
		return term > 0
	})
	return term
}
