package steer

import (
	"slices"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
)

// Report is what a leader says about its group. Only leaders know how much of the log each member
// has.
type Report struct {
	Leader                uint64 // 0: no node reported the group
	MapVersion            uint64 // that the leader compared with
	Settled               bool   // the membership is as that map wants it
	Changing              bool   // the membership is joint, or not committed
	Fragile               bool   // it is joint, and its old or its new voters are too few to lose one
	Term, Commit, Applied uint64
	Members               []MemberReport
}

// MemberReport is what a leader knows about one replica.
type MemberReport struct {
	ID, Match       uint64
	Learner, Active bool
}

// Reports has the report of each group, by its number.
type Reports [place.Group + 1]Report

// ReportOf returns this node's report on a group. It is empty unless the node leads the group.
func ReportOf(pm *place.Map, st *shard.MemberStatus) Report {
	if st.Role != raft.Leader || st.Stopped { // a stopped replica keeps its last role
		return Report{}
	}
	r := Report{
		Leader: st.ID, MapVersion: pm.Version,
		Settled:  st.ConfCommitted && place.Settled(st.Group, pm, &st.Conf),
		Changing: !st.ConfCommitted || st.Conf.Joint(),
		Fragile:  st.Conf.Joint() && min(len(st.Conf.Outgoing), len(st.Conf.Voters)) < place.Replicas,
		Term:     st.Term, Commit: st.Commit, Applied: st.Applied,
	}
	for i := range st.Peers {
		p := &st.Peers[i]
		r.Members = append(r.Members, MemberReport{p.ID, p.Match, p.Learner, !p.Silent})
	}
	return r
}

// Add merges a report. Of two nodes that claim to lead a group, the one with the later term does.
func (all *Reports) Add(group uint32, r Report) {
	if all[group].Leader == 0 || all[group].Term < r.Term {
		all[group] = r
	}
}

// ProgressAt returns how far the group has followed this version of the map, or a later one.
func (r *Report) ProgressAt(version uint64) place.Progress {
	switch {
	case r.Leader == 0:
		return place.Leaderless
	case r.Settled && r.MapVersion >= version:
		return place.InPlace
	}
	return place.Moving
}

// Holds reports whether id is a member of any kind.
func (r *Report) Holds(id uint64) bool {
	return slices.ContainsFunc(r.Members, func(x MemberReport) bool { return x.ID == id })
}

// Voters returns the ids of the voters, ascending.
func (r *Report) Voters() (ids []uint64) {
	for _, x := range r.Members {
		if !x.Learner {
			ids = append(ids, x.ID)
		}
	}
	return ids
}

// Lag returns how many entries the slowest member is behind.
func (r *Report) Lag() (most uint64) {
	for _, x := range r.Members {
		most = max(most, r.Commit-min(x.Match, r.Commit))
	}
	return most
}
