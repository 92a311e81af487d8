package cluster

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/cluster/steer"
)

// Quorum is lost per group: without two of five nodes, three shards in ten have one replica left,
// and each survivor has some of those. RescueGroups recovers them while the other shards serve:
//
//  1. The placement group is seized, if it has no quorum either.
//  2. The lost nodes leave the map. From then on the survivors reject their disks, which together
//     may hold a majority of a shard's old voters.
//  3. The map gets a fence against the versions and feed cursors of the lost writes.
//  4. Each shard without a quorum is seized by its best survivor. The coordinator then gives it
//     new replicas, as in a cluster that grows.
//
// Every step starts from what it finds, so an interrupted rescue is simply run again. Only ordinary
// log entries are written, so a rescue also works during an upgrade that can still be rolled back.

// RescueWait bounds the retries of one rescue.
const RescueWait = time.Minute

// rescuePause is the time between two attempts of a step.
const rescuePause = 200 * time.Millisecond

// RescueOptions are the body of POST /v1/cluster/rescue.
type RescueOptions struct {
	// Confirm carries out the plan. Lost must then name every member that is down.
	Confirm bool     `json:"confirm"`
	Lost    []string `json:"lost,omitempty"`
}

// RescueReport is the plan of a rescue.
type RescueReport struct {
	Down    []string       `json:"down"` // the members that it removes
	Groups  []RescuedGroup `json:"groups"`
	Standby bool           `json:"standby"` // the store then waits for a promotion
}

// RescuedGroup is a group without a quorum, and its best survivor.
type RescuedGroup struct {
	Group   uint32          `json:"group"`
	From    string          `json:"from"`
	Replica steer.Condition `json:"replica"`
}

// ErrNotDeclaredLost rejects a rescue that would give up a node which the operator has not named.
var ErrNotDeclaredLost = errors.New("start it, or name it as lost if its disk is gone for good")

var errNoMember = errors.New("this node is not a member of the cluster; ask one that has kept its disk")

// RescueGroups plans the rescue of the groups without a quorum, and carries it out if confirmed.
func (n *Node) RescueGroups(opt RescueOptions) (*RescueReport, error) {
	m := n.member.Load()
	if m == nil {
		return nil, errNoMember
	}
	c, err := n.takeCensus(m)
	if err != nil {
		return nil, err
	}
	report := &RescueReport{Down: []string{}, Groups: c.plan()}
	for _, x := range c.down {
		if opt.Confirm && !slices.Contains(opt.Lost, x.Name) {
			return nil, fmt.Errorf("nothing was changed, because node %s is down: %w", x.Name, ErrNotDeclaredLost)
		}
		report.Down = append(report.Down, x.Name)
	}
	report.Standby = c.pm.Rules >= place.RecoveryRules && slices.ContainsFunc(report.Groups, n.needsStandby)
	if !opt.Confirm {
		return report, nil
	}
	r := &groupRescue{n: n, m: m, lost: c.down, standby: report.Standby}
	for _, g := range report.Groups {
		if g.Replica != steer.ReplicaStopped {
			r.groups = append(r.groups, g.Group)
		}
	}
	return report, r.run()
}

// needsStandby reports whether an archive or a backup may have writes that a rescued group lacks.
// A store in standby overwrites neither.
func (n *Node) needsStandby(g RescuedGroup) bool {
	if g.Replica == steer.ReplicaStopped {
		return false
	}
	return n.opt.AwaitArchive || g.Group != place.Group && g.Replica != steer.ReplicaVoter
}

// groupRescue is one confirmed rescue.
type groupRescue struct {
	n       *Node
	m       *member
	lost    []place.Node
	groups  []uint32 // it seizes no others than those of its plan
	standby bool
	// prepared is a version of the map that has the fence, and no longer the lost nodes.
	prepared uint64
}

func (r *groupRescue) steps() []func(*census) error {
	return []func(*census) error{r.seizeMap, r.removeLost, r.fence, r.seizeShards, r.dropPlaceholders}
}

func (r *groupRescue) run() error {
	deadline := r.n.opt.Now().Add(RescueWait)
	for _, step := range r.steps() {
		if err := r.retry(step, deadline); err != nil {
			return fmt.Errorf("the rescue is incomplete, run it again: %w", err)
		}
	}
	return nil
}

// retry gives step a new census until it succeeds.
func (r *groupRescue) retry(step func(*census) error, deadline time.Time) error {
	for {
		c, err := r.census()
		if err == nil {
			err = step(c)
		}
		if err == nil || r.n.ctx.Err() != nil || r.n.opt.Now().After(deadline) {
			return err
		}
		r.n.pause(nil, rescuePause)
	}
}

// census fails while a survivor is down, whose replicas must not be passed over.
func (r *groupRescue) census() (*census, error) {
	c, err := r.n.takeCensus(r.m)
	if err != nil {
		return nil, err
	}
	for _, x := range c.down {
		if !slices.ContainsFunc(r.lost, func(lost place.Node) bool { return lost.ID == x.ID }) {
			return nil, fmt.Errorf("node %s is down too", x.Name)
		}
	}
	return c, nil
}

func (r *groupRescue) seizeMap(c *census) error {
	if slices.Contains(r.groups, place.Group) {
		if err := r.seize(c, []uint32{place.Group}); err != nil {
			return err
		}
	}
	return r.n.Sync(place.Group)
}

// placeholderPrefix begins the incarnation of a node that exists only in the map.
const placeholderPrefix = "lost-"

func isPlaceholder(x *place.Node) bool { return strings.HasPrefix(x.Incarnation, placeholderPrefix) }

// removeLost replaces each lost node as a new disk would, by a placeholder. That takes one command,
// whereas a drain ends only when every group has a leader.
func (r *groupRescue) removeLost(c *census) error {
	for _, x := range c.down {
		join := &place.Join{Name: x.Name, Incarnation: placeholderPrefix + found.NewUUID(), Addr: x.Addr, Replaces: x.ID, Rules: c.pm.Rules}
		if err := r.n.decide(join); err != nil {
			return err
		}
	}
	return r.n.Sync(place.Group)
}

func (r *groupRescue) fence(c *census) error {
	if len(r.groups) == 0 || c.pm.Rules < place.RecoveryRules {
		return nil
	}
	return r.n.UpdateRecovery(func(next *place.Recovery) {
		next.FencedMs = max(next.FencedMs+1, r.n.Now().UnixMilli())
		if r.standby && next.Standby == place.Promoted {
			next.Standby = place.Restored
		}
	})
}

func (r *groupRescue) seizeShards(c *census) error {
	if r.prepared == 0 {
		r.prepared = c.pm.Version
	}
	if c.oldestMap < r.prepared {
		return errors.New("a survivor has not learned yet which nodes are lost")
	}
	return r.seize(c, r.groups)
}

// seize has the best survivors take those of the groups that still have no quorum. It returns an
// error until all have a leader.
func (r *groupRescue) seize(c *census, groups []uint32) error {
	for _, x := range c.up {
		call := &rescueCall{Terms: map[uint32]uint64{}, FencedMs: c.pm.Recovery.FencedMs}
		for _, group := range groups {
			survivors := c.groups[group]
			if !survivors.HaveQuorum() && survivors.Best().Node == x.ID {
				call.Terms[group] = survivors.NextTerm()
			}
		}
		if _, err := r.n.callSurvivor(r.m, &x, call); err != nil {
			return err
		}
	}
	for _, group := range groups {
		survivors := c.groups[group]
		led := slices.ContainsFunc(survivors, func(x steer.Replica) bool { return x.Leads })
		if !led || !survivors.HaveQuorum() {
			return fmt.Errorf("group %d has no leader", group)
		}
	}
	return nil
}

// dropPlaceholders drains the placeholders. The coordinator changes no set to one without a live
// majority, so it needs help with those that have none now.
func (r *groupRescue) dropPlaceholders(c *census) error {
	for group := range uint32(place.Group + 1) {
		set := c.pm.Set(group)
		alive := slices.DeleteFunc(slices.Clone(set), func(id uint64) bool { return !c.isUp(id) })
		if 2*len(alive) > len(set) {
			continue
		}
		if len(alive) == 0 {
			i := slices.IndexFunc(c.up, func(x place.Node) bool { return x.State == place.Active })
			if i < 0 {
				return errors.New("every survivor is being drained; undrain one")
			}
			alive = append(alive, c.up[i].ID)
		}
		if err := r.n.decide(&place.SetReplicas{Group: group, From: set, To: alive}); err != nil {
			return err
		}
	}
	for _, x := range c.pm.Nodes {
		if x.State != place.Active || !isPlaceholder(&x) {
			continue
		}
		if err := r.n.decide(&place.Drain{ID: x.ID}); err != nil {
			return err
		}
	}
	return nil
}
