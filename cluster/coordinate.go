package cluster

import (
	"errors"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/internal/pulse"
	"github.com/fastpaca/context-store/shard"
)

// coordinate runs the slow loop until Close.
func (n *Node) coordinate(m *member) {
	c := coordinator{n: n, m: m, Coordinator: steer.Coordinator{Pace: n.opt.pace, Grace: n.opt.Grace}}
	t := pulse.NewTicker(n.opt.pace.Coordinate)
	defer t.Stop()
	for {
		select {
		case <-t.C:
			t.Next()
			c.tick(n.uptime())
		case <-m.store.LossFound():
			c.rebuild()
		case <-n.ctx.Done():
			return
		}
	}
}

// coordinator is the state of the coordinate loop.
type coordinator struct {
	steer.Coordinator
	n     *Node
	m     *member
	asked int  // where rebuild goes on
	ended bool // this node was removed, and its streams were told
}

func (c *coordinator) tick(now time.Duration) {
	known := c.n.known(c.m)
	pm := known.Map
	if c.n.departed(c.m, pm) {
		c.end()
		return
	}
	c.moveIn(pm)
	c.rebuild()
	c.moveOut(now, known)
	if err := c.m.store.KeepHealed(); err != nil && !errors.Is(err, shard.ErrClosed) {
		c.n.opt.Logf("forget_failed", "error", err.Error())
	}
	moves, drained := c.Plan(now, known, func() *steer.Reports { return c.n.collect(c.m, callWait) })
	c.move(moves)
	for _, x := range drained {
		if !c.MayRemove(now, known, x.ID, c.requestRelease(x.ID)) {
			continue
		}
		c.said(c.n.decide(&place.Remove{ID: x.ID}), "node_drained", "node", x.Name, "raft_id", x.ID)
	}
}

// moveIn has the map know this node's address.
func (c *coordinator) moveIn(pm *place.Map) {
	own := pm.Node(c.m.id)
	if own == nil || !own.Member() || own.Addr == c.n.discovery.address() {
		return
	}
	err := c.n.decide(&place.SetAddress{ID: c.m.id, From: own.Addr, To: c.n.discovery.address()})
	c.said(err, "address_changed", "from", own.Addr, "to", c.n.discovery.address())
}

// move has the map changed, and says so in one line for all that have the same reason: moving in a node is hundreds of them.
func (c *coordinator) move(moves []place.Move) {
	for len(moves) > 0 {
		why := moves[0].Why
		var groups []uint32
		for len(moves) > 0 && moves[0].Why == why {
			m := &moves[0]
			moves = moves[1:]
			if err := c.n.decide(&m.SetReplicas); err != nil {
				c.said(err, "replicas_move", "group", m.Group, "from", m.From, "to", m.To, "why", why)
				continue
			}
			c.n.moves.decided.Add(1)
			groups = append(groups, m.Group)
		}
		if len(groups) > 0 {
			c.n.opt.Logf("replicas_move", "why", why, "groups", groups)
		}
	}
}

// said logs what was decided. That somebody else was faster is no event.
func (c *coordinator) said(err error, event string, kv ...any) {
	switch {
	case err == nil:
		c.n.moves.decided.Add(1)
		c.n.opt.Logf(event, kv...)
	case errors.Is(err, errMoved), errors.Is(err, ErrUnavailable):
	default:
		c.n.opt.Logf("decision_failed", append(kv, "wanted", event, "error", err.Error())...)
	}
}
