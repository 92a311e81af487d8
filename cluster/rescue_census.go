package cluster

import (
	"bytes"
	"encoding/gob"
	"fmt"
	"slices"

	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/cluster/steer"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// rescueCall asks a node for its replicas, after it has seized some groups.
type rescueCall struct {
	Terms    map[uint32]uint64 // the new term of each group to seize
	FencedMs int64             // 0: no fence
}

type rescueReply struct {
	MapVersion uint64
	Reaches    []uint64
	Replicas   map[uint32]steer.Replica
}

// serveRescue serves KindRescue.
func (n *Node) serveRescue(req, dst []byte) []byte {
	var call rescueCall
	m := n.member.Load()
	if m == nil || gob.NewDecoder(bytes.NewReader(req)).Decode(&call) != nil {
		return dst
	}
	for group, term := range call.Terms {
		// The fence precedes the first write, which could otherwise repeat a version that was lost.
		var fence []byte
		if call.FencedMs != 0 && group < place.Shards && m.store.Rules(group) >= state.RulesKeep {
			fence = state.EncodeFence(nil, call.FencedMs)
			state.StampTime(fence, n.Now().UnixMilli())
		}
		if m.store.Seize(group, term, fence) {
			n.opt.Logf("group_rescued", "group", group)
		}
	}
	pm := m.machine.picture()
	reply := rescueReply{MapVersion: pm.Version, Replicas: map[uint32]steer.Replica{}}
	for _, x := range pm.Nodes {
		if n.transport.Alive(x.ID) {
			reply.Reaches = append(reply.Reaches, x.ID)
		}
	}
	m.store.Members(func(st *shard.MemberStatus) { reply.Replicas[st.Group] = steer.ReplicaOf(st) })
	return appendGob(dst, &reply)
}

// callSurvivor sends a call to node x, which may be this one.
func (n *Node) callSurvivor(m *member, x *place.Node, call *rescueCall) (_ *rescueReply, err error) {
	var response []byte
	if x.ID == m.id {
		response = n.serveRescue(appendGob(nil, call), nil)
	} else {
		response, err = n.transport.Call(x.ID, peer.KindRescue, appendGob(nil, call), nil, shardCallWait)
	}
	if err != nil {
		return nil, fmt.Errorf("node %s does not respond: %w", x.Name, err)
	}
	reply := &rescueReply{}
	if gob.NewDecoder(bytes.NewReader(response)).Decode(reply) != nil {
		return nil, fmt.Errorf("node %s is starting, or runs a release that cannot rescue shards; upgrade every survivor", x.Name)
	}
	if len(reply.Replicas) != place.Group+1 {
		return nil, fmt.Errorf("node %s is stuck in a log entry; see fastpaca status", x.Name)
	}
	return reply, nil
}

// census is what the nodes that are up have of each group.
type census struct {
	pm        *place.Map
	up, down  []place.Node // the members, without placeholders
	oldestMap uint64       // the lowest version of the map among the nodes that are up
	groups    [place.Group + 1]steer.Survivors
}

// takeCensus asks every member. It fails if one is up and does not respond, since that may have
// the best replica.
func (n *Node) takeCensus(m *member) (*census, error) {
	pm := m.machine.picture()
	if pm.Node(m.id) == nil || n.departed(m, pm) {
		return nil, errNoMember
	}
	c := &census{pm: pm, oldestMap: pm.Version}
	var reached []uint64
	for _, x := range pm.Nodes {
		if !x.Member() || isPlaceholder(&x) {
			continue
		}
		if !n.live(m)(x.ID) {
			c.down = append(c.down, x)
			continue
		}
		reply, err := n.callSurvivor(m, &x, &rescueCall{})
		if err != nil {
			return nil, err
		}
		c.up = append(c.up, x)
		c.oldestMap = min(c.oldestMap, reply.MapVersion)
		reached = append(reached, reply.Reaches...)
		for group := range c.groups {
			c.groups[group] = append(c.groups[group], reply.Replicas[uint32(group)])
		}
	}
	for _, id := range reached {
		if !c.isUp(id) {
			return nil, fmt.Errorf("node %q is up, but %s does not reach it; retry, or ask another node", *nodeName(pm, id), n.self.Name)
		}
	}
	return c, nil
}

func (c *census) isUp(id uint64) bool {
	return slices.ContainsFunc(c.up, func(x place.Node) bool { return x.ID == id })
}

// plan lists the groups without a quorum.
func (c *census) plan() []RescuedGroup {
	plan := []RescuedGroup{}
	for group, survivors := range &c.groups {
		if !survivors.HaveQuorum() {
			best := survivors.Best()
			plan = append(plan, RescuedGroup{Group: uint32(group), From: c.pm.Node(best.Node).Name, Replica: best.Condition()})
		}
	}
	return plan
}
