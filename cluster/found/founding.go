package found

import (
	"slices"

	"github.com/fastpaca/context-store/cluster/place"
)

// found proposes a genesis if it is this node's turn to.
func (d *Discovery) found() error {
	settled := d.seesOnlyItself()
	// Without seeds, the caller decides when it is time for FoundAlone.
	if d.round < d.backoff || len(d.seeds)+d.missing == 0 {
		return nil
	}
	nodes, ok := d.circle()
	if !ok || len(nodes) < d.size || !d.majority(nodes) || len(nodes) == 1 && !settled {
		return nil
	}
	g, err := NewGenesis(d.newID(), nodes)
	if err != nil {
		return err
	}
	if err := d.ids.promise(g); err != nil {
		return err
	}
	d.since = d.round
	clear(d.accepted)
	if len(nodes) == 1 {
		d.logf("cluster_of_one", "name", d.self.Name, "at", d.self.Address)
	}
	return d.decide(g) // a cluster of one is founded here and now
}

// seesOnlyItself reports whether every seed leads to this node, and has done so for long enough. Only then
// may a node with seeds found a cluster of one: a seed that leads elsewhere, or nowhere yet, stands for a
// node that would found another.
func (d *Discovery) seesOnlyItself() bool {
	if !d.OnlySeed() {
		d.notAlone = d.round
		return false
	}
	return !d.NamedSeeds || d.round-d.notAlone > settleRounds
}

// OnlySeed reports whether every seed leads to this node in this round.
func (d *Discovery) OnlySeed() bool {
	for _, inc := range d.seeds {
		if inc != d.self.Incarnation {
			return false
		}
	}
	return d.missing == 0
}

// circle returns this node and those who all see one another, have neither cluster nor promise, and agree that this node's
// name is the lowest. false: it is somebody else's turn, two nodes have one name, or only some have an API key.
func (d *Discovery) circle() ([]Seen, bool) {
	nodes := []Seen{d.self}
	var in []*sighting
	for _, s := range d.fresh() {
		switch {
		case s.Node.Name == d.self.Name:
			d.Warn("name_taken", s.Node.Incarnation, "name", s.Node.Name, "at", s.at,
				"advice", "two nodes have the same FASTPACA_NODE_NAME; rename one and remove its empty data directory")
			return nil, false
		case s.elsewhere:
			return nil, false
		case s.ClusterID != "" || s.promised != "":
			continue
		case s.Node.Name < d.self.Name, d.keysDiffer(s):
			return nil, false
		case !s.reached: // in the map, its address would lead nobody to it
			continue
		}
		if len(nodes) < place.MaxNodes && d.agrees(s, in) {
			nodes, in = append(nodes, s.Node), append(in, s)
		}
	}
	return nodes, true
}

// agrees: s sees this node and all of in, they see s, and s knows no lower name than this node's.
func (d *Discovery) agrees(s *sighting, in []*sighting) bool {
	if !sees(s.view, d.self) || len(s.view) > 0 && s.view[0].Name < d.self.Name {
		return false
	}
	for _, o := range in {
		if o.Node.Name == s.Node.Name || !sees(s.view, o.Node) || !sees(o.view, s.Node) {
			return false
		}
	}
	return true
}

func sees(view []Seen, n Seen) bool {
	return slices.ContainsFunc(view, func(v Seen) bool { return v.Incarnation == n.Incarnation })
}

// majority: more than half of the seed addresses lead to nodes. A host that did not resolve is one address that does not;
// this node is one that does, listed or not.
func (d *Discovery) majority(nodes []Seen) bool {
	total, reached, own := len(d.seeds)+d.missing, 0, false
	for _, inc := range d.seeds {
		own = own || inc == d.self.Incarnation
		if slices.ContainsFunc(nodes, func(n Seen) bool { return n.Incarnation == inc }) {
			reached++
		}
	}
	if !own {
		total, reached = total+1, reached+1
	}
	return 2*reached > total
}

// FoundAlone makes this node a cluster of one: it was given no seeds.
func (d *Discovery) FoundAlone() error {
	if id := d.ids.identity(); id.ClusterID != "" || id.Pending != nil {
		return nil // a promise outlives the seeds that it came by
	}
	g, err := NewGenesis(d.newID(), []Seen{d.self})
	if err != nil {
		return err
	}
	return d.enter(g)
}
