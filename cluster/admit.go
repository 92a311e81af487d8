package cluster

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/cluster/place"
)

// admit gets a place for a node, from the leader of the placement group.
func (n *Node) admit(s found.Seen) (*found.Welcome, string) {
	if err := n.discovery.reach(s); err != nil {
		n.discovery.noteRefused() // the next rounds look for it behind the seeds, and tell it its address
		return nil, err.Error()
	}
	answer, err := n.toPlacement(peer.KindJoin, found.EncodeExchange(&s))
	if err != nil {
		return nil, err.Error()
	}
	var out joinAnswer
	if err := json.Unmarshal(answer, &out); err != nil {
		return nil, err.Error()
	}
	return out.Welcome, out.Refused
}

// joinAnswer is the answer to KindJoin, whose request is a Seen; both in JSON, like the exchange that they are part of.
type joinAnswer struct {
	Welcome *found.Welcome `json:"welcome,omitempty"`
	Refused string         `json:"refused,omitempty"`
}

// serveJoin is the leader's half of admit. errNotPlacementLeader is the only error; others are in the answer.
func (n *Node) serveJoin(m *member, req, dst []byte) ([]byte, error) {
	var s found.Seen
	var out joinAnswer
	err := json.Unmarshal(req, &s)
	if err == nil {
		err = s.Check()
	}
	if err == nil {
		out.Welcome, err = n.decideJoin(m, s)
	}
	if errors.Is(err, errNotPlacementLeader) {
		return dst, err
	}
	if err != nil {
		out.Refused = err.Error()
	}
	return append(dst, found.EncodeExchange(&out)...), nil
}

// decideJoin gives s an id. A name whose owner is alive is not given away; one whose owner is gone is, since the disk
// behind it was wiped.
func (n *Node) decideJoin(m *member, s found.Seen) (*found.Welcome, error) {
	if err := n.checkRules(m, s); err != nil {
		return nil, err
	}
	cmd := place.Join{Name: s.Name, Incarnation: s.Incarnation, Addr: s.Address}
	if m.machine.picture().Rules > 0 {
		cmd.Rules = s.Rules
	}
	if old := m.machine.picture().ByName(s.Name); old != nil && old.Incarnation != s.Incarnation {
		if old.ID == m.id || n.transport.Alive(old.ID) {
			return nil, fmt.Errorf("node name %q belongs to another node, at %s, which is alive: give one of the two another FASTPACA_NODE_NAME", s.Name, old.Addr)
		}
		cmd.Replaces = old.ID
	}
	if err := n.decideHere(m, &cmd); err != nil {
		return nil, err
	}
	// What was decided here is applied here: the map has the node.
	w := &found.Welcome{ClusterID: m.clusterID, Genesis: m.genesis}
	pm := m.machine.picture()
	for i := range pm.Nodes {
		switch x := &pm.Nodes[i]; {
		case x.Incarnation == s.Incarnation:
			w.RaftID = x.ID
		case x.Member():
			w.Nodes = append(w.Nodes, *x)
		}
	}
	if w.RaftID == 0 {
		return nil, errMoved
	}
	return w, nil
}
