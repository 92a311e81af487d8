package steer

import (
	"cmp"
	"slices"

	"github.com/fastpaca/context-store/cluster/place"
)

func (p *peer) hasZone() bool { return p.zone != nil && *p.zone != "" }

// learnZones records what a third node says about the peers that have not stated their own zone.
func (h *Health) learnZones(zones []place.NodeZone) {
	for _, x := range zones {
		if p := h.peer(x.ID); p.zone == nil {
			p.zone = &x.Zone
		}
	}
}

// zones returns View.Zones.
func (h *Health) zones() place.Zones {
	if h.Zone == "" && !slices.ContainsFunc(h.peers, (*peer).hasZone) {
		return nil
	}
	zones := place.Zones{{ID: h.ID, Zone: h.Zone}}
	for _, p := range h.peers {
		if p.zone != nil {
			zones = append(zones, place.NodeZone{ID: p.id, Zone: *p.zone})
		}
	}
	slices.SortFunc(zones, func(a, b place.NodeZone) int { return cmp.Compare(a.ID, b.ID) })
	return zones
}

// isPlaceable reports whether node id is up and, in a cluster with zones, has said which is its own.
// A node that has just joined would otherwise get replicas beside those of its neighbors.
func (n *Node) isPlaceable(id uint64) bool {
	heard := slices.ContainsFunc(n.View.Zones, func(x place.NodeZone) bool { return x.ID == id })
	return n.Up(id) && (heard || n.View.Zones == nil)
}
