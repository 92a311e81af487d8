package cluster

import (
	"encoding/binary"

	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard/state"
)

// A purged context leaves the files of each replica at its own pace (shard/upkeep/eraser.go). The leader
// of its shard asks all nodes how far they are, once a second while something is left, and writes
// their answers to the shard's log. So the receipt of a purge survives its leader, and a purge is
// done when each member has said so.

const erasedAnswer = 2 + 8

// serveErased answers KindErased.
func (n *Node) serveErased(dst []byte) []byte {
	m := n.member.Load()
	if m == nil || len(n.rescueFolders()) > 0 {
		return dst
	}
	for g := range uint32(place.Shards) {
		if newest, clean := m.store.Purges(g); newest > 0 {
			dst = binary.LittleEndian.AppendUint16(dst, uint16(g))
			dst = binary.LittleEndian.AppendUint64(dst, clean)
		}
	}
	return dst
}

// nodeShard is one replica.
type nodeShard struct {
	node  uint64
	shard uint32
}

// noteErased brings the receipts of purges up to date in the shards that this node leads.
func (n *Node) noteErased(m *member) {
	var due []uint32
	for g := range uint32(place.Shards) {
		if m.store.Leads(g) && m.store.Unerased(g) {
			due = append(due, g)
		}
	}
	if len(due) == 0 {
		return
	}
	clean := map[nodeShard]uint64{}
	take := func(id uint64, b []byte) {
		for ; len(b) >= erasedAnswer; b = b[erasedAnswer:] {
			clean[nodeShard{id, uint32(binary.LittleEndian.Uint16(b))}] = binary.LittleEndian.Uint64(b[2:])
		}
	}
	take(m.id, n.serveErased(nil))
	for _, g := range due {
		clean[nodeShard{state.ArchiveNode, g}] = m.store.ArchiveClean(g)
	}
	n.askMembers(m, m.machine.picture(), peer.KindErased, callWait, take)
	t := tries{m: m}
	for _, g := range due {
		t.submit(g, func(dst []byte) []byte {
			return m.store.AppendErased(dst, g, func(id uint64) uint64 { return clean[nodeShard{id, g}] })
		})
	}
	t.wait()
}
