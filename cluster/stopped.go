package cluster

import (
	"encoding/binary"

	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/cluster/steer"
)

// appendStopped answers KindStopped.
func (n *Node) appendStopped(dst []byte) []byte {
	m := n.member.Load()
	if m == nil {
		return dst
	}
	for g := range uint32(place.Group + 1) {
		if m.store.Stopped(g) {
			dst = binary.LittleEndian.AppendUint16(dst, uint16(g))
		}
	}
	return dst
}

// askStopped returns the groups whose replica is stopped, by node.
func (n *Node) askStopped(m *member, pm *place.Map) map[uint64][]uint32 {
	stopped := map[uint64][]uint32{m.id: stoppedGroups(n.appendStopped(nil))}
	n.askMembers(m, pm, peer.KindStopped, callWait, func(id uint64, b []byte) { stopped[id] = stoppedGroups(b) })
	return stopped
}

// Stopped returns the groups whose replica is stopped, by node. It asks the other nodes, and waits
// for a second where one does not answer.
func (n *Node) Stopped() map[uint64][]uint32 {
	if m := n.member.Load(); m != nil {
		return n.askStopped(m, m.machine.picture())
	}
	return nil
}

// stoppedGroups decodes an answer to KindStopped.
func stoppedGroups(b []byte) (groups []uint32) {
	for ; len(b) >= 2; b = b[2:] {
		if g := uint32(binary.LittleEndian.Uint16(b)); g <= place.Group {
			groups = append(groups, g)
		}
	}
	return groups
}

// hasNothing counts the whole log of a group as the lag of node id. What the replica acknowledged
// before it stopped is of no use to anybody.
func hasNothing(r *steer.Report, id uint64) {
	for i := range r.Members {
		if r.Members[i].ID == id {
			r.Members[i].Match = 0
		}
	}
}
