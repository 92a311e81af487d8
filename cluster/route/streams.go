package route

import (
	"net"

	"github.com/fastpaca/context-store/shard/state"
)

// Remote is httpd.Router: a connection to a node that has a replica of id's shard and serves the stream that open
// describes, another one each time. The caller closes it.
func (r *Router) Remote(id, open []byte) (net.Conn, state.Code) {
	m := r.env.Member()
	if m == nil {
		return nil, state.CodeUnavailable
	}
	group := state.Of(id)
	deadline := r.env.Now().Add(ForwardWait)
	for {
		set := m.Map().Set(group)
		for range set {
			to := set[int(r.turn.Add(1))%len(set)]
			if to == m.ID || !r.env.Peers.Alive(to) {
				continue
			}
			if c, err := r.env.Peers.OpenStream(to, open); err == nil {
				return c, state.CodeOK
			}
		}
		left := deadline.Sub(r.env.Now())
		if left <= 0 || r.env.Life.Err() != nil {
			return nil, state.CodeUnavailable
		}
		r.env.Pause(nil, min(left, 5*RetryPause))
	}
}

// ToLeader is httpd.Router: a connection to the node that leads id's shard, as far as this node
// knows. Another one is tried with each try where it does not. The caller closes it.
func (r *Router) ToLeader(id, open []byte, try int) (net.Conn, state.Code) {
	m := r.env.Member()
	if m == nil {
		return nil, state.CodeUnavailable
	}
	to, _ := r.LeaderOf(m, state.Of(id), try)
	if to == 0 || to == m.ID {
		return nil, state.CodeUnavailable
	}
	c, err := r.env.Peers.OpenStream(to, open)
	if err != nil {
		return nil, state.CodeUnavailable
	}
	return c, state.CodeOK
}
