package cluster

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/internal/sleep"
)

// The rounds of discovery. A node without a cluster looks often: every other node waits for it. A member looks now and then,
// and every roundMissing while it misses somebody: that is how it finds nodes that came back under another address.
const (
	roundAlone   = 200 * time.Millisecond
	roundMissing = time.Second
	roundMember  = 15 * time.Second
	// askWait bounds one question: a node that is busy recovering answers within it, a host that is gone does not
	// hold up the round for longer.
	askWait = time.Second
	// joinWait bounds a join: the placement group has to decide, perhaps after an election.
	joinWait = 5 * time.Second
	// rejoinWait is the time within which a cluster finds a member that it misses, and is asked back.
	rejoinWait = roundMissing + askWait + 2*roundAlone
	// targetsMax bounds the questions of one round.
	targetsMax = 128
)

// discover runs the rounds until Close.
func (d *discovery) discover() {
	var last time.Time
	for d.ctx.Err() == nil {
		wait := roundAlone + time.Duration(d.opt.Rand()%uint64(roundAlone/4)) // nodes that started together drift apart
		m := d.node.member()
		refused := d.refused.Swap(false)
		if m == nil || refused || d.opt.Now().Sub(last) >= roundMember || d.misses(m) || d.watchesSeeds(m) {
			d.round()
			last = d.opt.Now()
		}
		if d.node.member() != nil {
			wait = roundMissing
		}
		_ = sleep.For(d.ctx, wait) // the next step sees that the context has ended
	}
}

// misses: somebody, this node included, is not where the map says.
func (d *discovery) misses(m *member) bool {
	own := m.machine.picture().Node(m.id)
	return own == nil || own.Addr != d.address() || len(d.missed(m)) > 0
}

// round asks everybody once and does what follows from the answers.
func (d *discovery) round() {
	seeds, missing := resolveSeeds(d.ctx, d.opt.Seeds, d.opt.Resolve)
	var missed []found.Seen
	d.mu.Lock()
	if m := d.node.member(); m != nil {
		missed = d.missed(m)
		d.disc.Forget(func(incarnation string) bool { return d.connected(m, incarnation) })
		d.disc.Learn(missed)
		d.disc.Learn(d.witnesses(m))
	}
	targets := d.disc.BeginRound(seeds, missing)
	q := d.disc.Question()
	q.Missed = missed
	d.mu.Unlock()

	d.askAll(someOf(targets, targetsMax, d.opt.Rand()), &q)

	d.mu.Lock()
	d.checkSeeds()
	s, err := d.disc.EndRound()
	if err == nil && s.Join == "" && !s.Entered && len(d.opt.Seeds) == 0 && d.opt.Now().Sub(d.opened) >= rejoinWait {
		err = d.disc.FoundAlone() // the next round finds it entered
	}
	d.mu.Unlock()
	switch {
	case err != nil:
		d.opt.Logf("identity_failed", "error", err.Error())
	case s.Join != "":
		d.join(s.Join)
	case s.Entered && d.node.member() == nil:
		d.node.start(nil)
	case s.Entered:
		d.node.wake() // addresses may have changed
	}
}

// askAll puts q to all targets at once and hands over the answers as they come.
func (d *discovery) askAll(targets []string, q *found.Ask) {
	req := found.EncodeExchange(q)
	var all sync.WaitGroup
	for _, addr := range targets {
		all.Go(func() {
			ctx, cancel := context.WithTimeout(d.ctx, askWait)
			defer cancel()
			r, err := d.ask(ctx, addr, req)
			d.mu.Lock()
			defer d.mu.Unlock()
			switch {
			case errors.Is(err, peer.ErrSelf):
				d.disc.HeardSelf(addr)
			case errors.Is(err, peer.ErrSource):
				d.disc.Warn("source_rejected", addr, "at", addr)
			case err == nil:
				d.keepMissed(&r)
				if err := d.disc.Heard(addr, q, &r); err != nil {
					d.opt.Logf("identity_failed", "error", err.Error())
				}
				d.node.heardOfCluster(&r)
			}
		})
	}
	all.Wait()
}

// ask is one exchange.
func (d *discovery) ask(ctx context.Context, addr string, req []byte) (found.Reply, error) {
	h, data, err := d.transport.Ask(ctx, addr, req)
	if err != nil {
		return found.Reply{}, err
	}
	r, err := found.DecodeReply(data)
	if err == nil && (r.From.Name != h.Name || r.From.Incarnation != h.Incarnation) {
		err = fmt.Errorf("%s says that it is %s, and then that it is %s", addr, h.Name, r.From.Name)
	}
	return r, err
}

// join asks the node at addr for a place in its cluster.
func (d *discovery) join(addr string) {
	d.mu.Lock()
	a, ok := d.disc.Join()
	d.mu.Unlock()
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(d.ctx, joinWait)
	defer cancel()
	r, err := d.ask(ctx, addr, found.EncodeExchange(&a))
	if err == nil && r.Welcome == nil && r.Refused != "" {
		d.warn("join_refused", r.Refused, "at", addr, "why", r.Refused)
	}
	d.mu.Lock()
	err = d.disc.Joined(r.Welcome)
	d.mu.Unlock()
	if err != nil {
		d.opt.Logf("identity_failed", "error", err.Error())
	} else if r.Welcome != nil {
		d.node.start(r.Welcome.Nodes)
	}
}

// exchange answers what other nodes ask before they are peers (peer.Config.Exchange).
func (d *discovery) exchange(h peer.Hello, req []byte) []byte {
	a, err := found.DecodeAsk(req)
	if err == nil && (a.From.Name != h.Name || a.From.Incarnation != h.Incarnation) {
		err = errors.New("the exchange does not come from the node of the handshake")
	}
	var r found.Reply
	if err == nil {
		d.mu.Lock()
		err = d.learnAddress(&a)
		if err == nil {
			r, err = d.disc.Answer(&a)
		}
		d.mu.Unlock()
	}
	if err != nil {
		d.opt.Logf("exchange_failed", "with", h.Name, "at", h.Address, "error", err.Error())
		return nil
	}
	m := d.node.member()
	switch {
	case m == nil && a.Join:
		r.Refused = "this node is starting: retry"
	case m == nil:
	case a.Join && a.Key.Bypasses(r.Key):
		r.Refused = "the cluster has an API key, and the new node has none: set its FASTPACA_API_KEY"
	case a.Join:
		r.Welcome, r.Refused = d.node.admit(a.From)
	case a.ClusterID == m.clusterID:
		r.Standing = standingOf(m.machine.picture(), a.From.Incarnation, a.RaftID)
		r.View = d.whereabouts(m)
	default:
		d.node.checkSecondCluster(m, &a)
		r.Yields = d.yields(m)
	}
	return found.EncodeExchange(&r)
}

func standingOf(pm *place.Map, incarnation string, id uint64) found.Standing {
	for i := range pm.Nodes {
		if x := &pm.Nodes[i]; x.Incarnation == incarnation && x.Member() {
			return found.StandingMember
		}
	}
	if pm.Departed(id) {
		return found.StandingRemoved
	}
	return "" // this node's map may be behind
}
