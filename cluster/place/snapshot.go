package place

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
)

// The snapshot of a Map:
//
//	map      | version u8 = 1 | Version u64 | NextID u64 | cluster id str | nodes u8 | node ... | set of group 0 | ... | set of group 256 |
//	         | version u8 = 2 | as in 1 | rules u32, not 0 |
//	         | version u8 = 3 | as in 2 | revoked u16, not 0 | key [16], ends u32 ... |
//	         | version u8 = 4 | as in 3, but revoked may be 0 | Recovery |
//	node     | id u64 | state u8 | name str | incarnation str | address str (empty: removed) |
//
// MaxNodes members and MaxRemoved tombstones with the longest strings and the largest sets make less than 60 KiB:
// 64*459 + 64*204 + 257*41 + 87 bytes. MaxRevoked tokens make 200,000 bytes more.
//
// A map whose rules were never raised has version 1, so that nodes of commit a39b9c2 can read it.
// Version 3 has rules 2 or newer.
//
// Why not JSON: the snapshot is compared byte for byte between replicas, and one value must have one encoding.
const (
	snapshotVersion         = 1
	snapshotVersionRules    = 2
	snapshotVersionRevoked  = 3
	snapshotVersionRecovery = 4

	// maxID bounds ids and versions that come from outside, so that adding one never wraps.
	maxID = 1 << 62
)

// AppendSnapshot appends the encoding of m to dst. Equal maps have equal encodings.
func (m *Map) AppendSnapshot(dst []byte) []byte {
	version := byte(snapshotVersion)
	if m.Rules > 0 {
		version = snapshotVersionRules
	}
	if len(m.Revoked) > 0 {
		version = snapshotVersionRevoked
	}
	if m.Recovery.Revision > 0 {
		version = snapshotVersionRecovery
	}
	dst = append(dst, version)
	dst = binary.LittleEndian.AppendUint64(dst, m.Version)
	dst = binary.LittleEndian.AppendUint64(dst, m.NextID)
	dst = appendString(dst, m.ClusterID)
	dst = append(dst, byte(len(m.Nodes)))
	for i := range m.Nodes {
		n := &m.Nodes[i]
		dst = binary.LittleEndian.AppendUint64(dst, n.ID)
		dst = append(dst, byte(n.State))
		dst = appendString(dst, n.Name)
		dst = appendString(dst, n.Incarnation)
		dst = appendString(dst, n.Addr)
	}
	for _, set := range &m.Replicas {
		dst = appendSet(dst, set)
	}
	dst = appendSet(dst, m.Voters)
	if version >= snapshotVersionRules {
		dst = binary.LittleEndian.AppendUint32(dst, m.Rules)
	}
	if version >= snapshotVersionRevoked {
		dst = binary.LittleEndian.AppendUint16(dst, uint16(len(m.Revoked)))
		for i := range m.Revoked {
			dst = binary.LittleEndian.AppendUint32(append(dst, m.Revoked[i].Key[:]...), m.Revoked[i].Ends)
		}
	}
	if version >= snapshotVersionRecovery {
		dst = m.Recovery.append(dst)
	}
	return dst
}

// LoadMap is the inverse of AppendSnapshot. It keeps nothing of b and accepts only what AppendSnapshot makes of a
// valid map.
func LoadMap(b []byte) (*Map, error) {
	r := newReader(b)
	version := r.U8()
	if !r.Bad && (version < snapshotVersion || version > snapshotVersionRecovery) {
		return nil, fmt.Errorf("place: the map's snapshot has format %d, this version reads up to %d: upgrade this node",
			version, snapshotVersionRecovery)
	}
	m := &Map{Version: r.U64(), NextID: r.U64(), ClusterID: r.string()}
	count := int(r.U8())
	if count > MaxNodes+MaxRemoved {
		r.fail(errors.New("too many nodes"))
		count = 0
	}
	for range count {
		m.Nodes = append(m.Nodes, Node{
			ID: r.U64(), State: State(r.U8()), Name: r.string(), Incarnation: r.string(), Addr: r.string(),
		})
	}
	for i := range m.Replicas {
		m.Replicas[i] = r.set()
	}
	m.Voters = r.set()
	if version >= snapshotVersionRules {
		if m.Rules = r.U32(); m.Rules == 0 {
			r.fail(errRules)
		}
	}
	if version >= snapshotVersionRevoked {
		m.Revoked = r.revoked(version > snapshotVersionRevoked)
	}
	if version >= snapshotVersionRecovery {
		m.Recovery = r.recovery()
	}
	if err := r.end("the map's snapshot"); err != nil {
		return nil, err
	}
	if err := m.validate(); err != nil {
		return nil, fmt.Errorf("place: the map's snapshot: %w", err)
	}
	return m, nil
}

// validate checks the invariants of Map.
func (m *Map) validate() error {
	if m.ClusterID == "" || len(m.ClusterID) > MaxClusterID {
		return fmt.Errorf("cluster id of %d bytes", len(m.ClusterID))
	}
	if m.Version == 0 || m.Version > maxID || m.NextID > maxID {
		return fmt.Errorf("version %d, next id %d", m.Version, m.NextID)
	}
	members, removed, last := 0, 0, uint64(0)
	for i := range m.Nodes {
		n := &m.Nodes[i]
		if n.ID <= last || n.ID >= m.NextID {
			return fmt.Errorf("node %d is out of order", n.ID)
		}
		last = n.ID
		addr := n.Addr
		switch n.State {
		case Active, Draining:
			members++
		case Removed:
			removed++
			if addr != "" {
				return fmt.Errorf("node %d is removed and has an address", n.ID)
			}
			addr = "none" // only so that the check below passes
		default:
			return fmt.Errorf("node %d has %v", n.ID, n.State)
		}
		if err := checkStrings(n.Name, n.Incarnation, addr); err != nil {
			return err
		}
		for j := range m.Nodes[:i] {
			o := &m.Nodes[j]
			if o.Incarnation == n.Incarnation || o.Member() && n.Member() && o.Name == n.Name {
				return fmt.Errorf("nodes %d and %d are the same", o.ID, n.ID)
			}
		}
	}
	if members > MaxNodes || removed > MaxRemoved {
		return fmt.Errorf("%d members and %d removed nodes", members, removed)
	}
	for g := range uint32(Group + 1) {
		set := m.Set(g)
		if len(set) == 0 {
			return fmt.Errorf("group %d has no replicas", g)
		}
		for _, id := range set {
			if n := m.Node(id); n == nil || !n.Member() {
				return fmt.Errorf("group %d wants node %d, which is no member", g, id)
			}
		}
	}
	return nil
}

// Equal compares two genesis values.
func (g *Genesis) Equal(o *Genesis) bool {
	return g.ClusterID == o.ClusterID && slices.Equal(g.Nodes, o.Nodes)
}
