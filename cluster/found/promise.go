package found

// Answer serves a question, but for a join, which is the placement group's business.
func (d *Discovery) Answer(a *Ask) (Reply, error) {
	d.Learn([]Seen{a.From})
	if a.ClusterID == "" {
		d.Learn(a.View)
	}
	var accepted bool
	if a.Offer != nil {
		var err error
		if accepted, err = d.offered(a); err != nil {
			return Reply{}, err
		}
	}
	id := d.ids.identity()
	r := Reply{Version: exchangeVersion, From: d.self, ClusterID: id.ClusterID, RaftID: id.RaftID, Accepted: accepted, Key: d.Key}
	if id.ClusterID == "" {
		r.View = d.view()
		for _, s := range d.fresh() {
			r.Elsewhere = r.Elsewhere || s.ClusterID != ""
		}
	}
	if id.Pending != nil {
		r.Promised = id.Pending.ClusterID
	}
	if a.Promised != "" {
		r.Verdict = d.verdict(&id, a.Promised)
	}
	return r, nil
}

func (d *Discovery) verdict(id *Identity, clusterID string) verdict {
	switch {
	case id.ClusterID == clusterID:
		return VerdictGo
	case id.Pending != nil && id.Pending.ClusterID == clusterID:
		return verdictWait
	}
	return verdictNone
}

// offered decides about an offer: yes to the first, and to the same again.
func (d *Discovery) offered(a *Ask) (bool, error) {
	g, id := a.Offer, d.ids.identity()
	own := among(g, d.self.Incarnation)
	switch {
	case own == nil || own.Name != d.self.Name || founderOf(g).Incarnation != a.From.Incarnation:
		return false, nil
	case id.ClusterID != "":
		return id.ClusterID == g.ClusterID, nil
	case id.Pending != nil:
		return equalGenesis(id.Pending, g), nil
	case d.joining:
		return false, nil
	}
	for _, s := range d.fresh() {
		if s.ClusterID != "" {
			return false, nil // there is a cluster to join
		}
	}
	d.since = d.round
	err := d.ids.promise(g)
	return err == nil, err
}
