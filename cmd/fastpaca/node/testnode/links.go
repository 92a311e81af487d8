package testnode

import (
	"net"
	"slices"
	"sync"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/memnet"
	"github.com/fastpaca/context-store/shard/state"
)

// links has the connections between nodes.
type links struct {
	mu     sync.Mutex
	all    []link
	delays map[string]time.Duration // one way, by the address of each node
}

type link struct {
	conn     net.Conn
	from, to string
}

// add notes a connection that a node has dialed, unless it leads to the provider.
func (l *links) add(dialed link) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, isNode := l.delays[dialed.to]; isNode {
		l.all = append(l.all, dialed)
		l.applyDelay(dialed)
	}
}

func (l *links) applyDelay(k link) { memnet.Delay(k.conn, max(l.delays[k.from], l.delays[k.to])) }

// DelayLinks makes a round trip between these nodes and any other take so long. Clients and the
// provider are not affected.
func (c *Cluster) DelayLinks(roundTrip time.Duration, which ...int) {
	l := &c.links
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, m := range c.chosen(which) {
		l.delays[m.identity["FASTPACA_LISTEN"]] = roundTrip / 2
	}
	for _, k := range l.all {
		l.applyDelay(k)
	}
}

// Leads reports whether a node believes that it leads the shard of a context.
func (c *Cluster) Leads(node int, id string) bool {
	return c.members[node].node.Load().Local(state.Of([]byte(id)))
}

// LeaderOf returns the number of the node that leads the shard of a context.
func (c *Cluster) LeaderOf(id string) int {
	c.t.Helper()
	shard := state.Of([]byte(id))
	leader := slices.IndexFunc(c.members, func(m *member) bool { return m.node.Load().Local(shard) })
	require.GreaterOrEqual(c.t, leader, 0, "the shard has no leader")
	return leader
}

// DeposeLeader gives the shard of a context another leader, and cuts off the old one before it hears
// of that. It returns the old one, which believes that it leads for about half a second.
// DelayLinks(0) ends the partition.
func (c *Cluster) DeposeLeader(id string) (deposed int) {
	c.t.Helper()
	const roundTrip = 4 * time.Millisecond
	deposed = c.LeaderOf(id)
	time.Sleep(roundTrip) // until the followers have the whole log
	c.DelayLinks(roundTrip, deposed)
	to := c.beginTransfer(id)
	// The successor has got the order to campaign, and its request for a vote is in flight.
	time.Sleep(roundTrip * 3 / 4)
	c.DelayLinks(time.Minute, deposed)
	c.awaitLeader(id, to, slices.Delete(slices.Clone(c.members), deposed, deposed+1))
	return deposed
}
