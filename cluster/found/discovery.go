package found

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/cluster/place"
)

// Discovery brings a node without a cluster to one. It is a step machine: the shell asks whom it names, hands it what they
// answered, and ends the round; it answers what others ask. It does no I/O but through ids, which is durable when it
// returns. It is not safe for concurrent use.
//
// # Founding
//
// A genesis is decided by one node alone, its founder, in two phases:
//
//	founder                              every other node of the genesis
//	writes it: promised(G)
//	offer G  --------------------------> has no cluster and no promise? writes promised(G)
//	         <-------------------------- accepted
//	all of them? writes member(G)
//	asked about G: go -----------------> writes member(G), starts its groups
//
// or, where one of them refuses or does not answer in time, the founder writes "no cluster", answers `none` about G from
// then on, and whoever had promised is free again. Cluster ids are drawn anew for each attempt, so that a late offer of a G
// given up is one whose founder answers `none`.
//
// Why there can be only one cluster. (1) A node is in one promise or cluster at a time, and its word is on disk before it is
// said. (2) A promise ends by its founder's word only: `go`, or `none`, and the founder never says `go` after `none`,
// since it writes its decision first and ids are not used twice; `none` is believed only in an answer to a question that
// was asked under the promise, so it cannot be older than the offer. Hence a founded G has the promise of each of its
// nodes kept: two founded geneses share no node. (3) A genesis contains nodes behind a majority of the seed addresses.
// Two majorities of the same addresses share one, and behind it is one directory (unless it was wiped, which is why a
// founder also needs Size nodes, none of which sees a cluster). So there is no second one.
//
// A founder that is lost for ever between the phases leaves the others waiting. Nothing was ever written in such a
// cluster, so the way out is to remove their directories; the node says so in its log (promise_stuck).
type Discovery struct {
	self Seen
	size int
	ids  identities

	newID func() string
	rand  func() uint64
	logf  func(event string, kv ...any)

	round   uint64
	Seen    map[string]*sighting // by incarnation; whoever answered lately
	hearsay map[string]uint64    // addresses that others named, and the round in which
	seeds   map[string]string    // seed address -> incarnation that answered there in this round, or ""
	missing int                  // seed hosts that did not resolve in this round

	accepted map[string]bool // founder: who has promised ids' Pending
	since    uint64          // the round in which the promise began
	backoff  uint64          // no founding before this round
	joining  bool            // a join is under way: no promises
	joinTurn uint64
	warned   map[string]bool
	sayAt    uint64 // the round in which this node says next whom it waits for

	// NamedSeeds says that the seed list has names that are looked up. DNS may list this node before the
	// others, so one that sees only itself waits settleRounds before it founds a cluster of one.
	NamedSeeds bool
	notAlone   uint64 // the last round in which a seed led to another node, or nowhere

	// Key says whether this node has an API key.
	Key KeyState
}

// identities is what a node knows for good. Every write is durable when it returns nil.
type identities interface {
	identity() Identity
	promise(g *place.Genesis) error
	abandon() error
	Enter(raftID uint64, joined bool, g *place.Genesis) error
}

// sighting is the last answer of a node.
type sighting struct {
	Node      Seen
	at        string // the address that it answered at
	round     uint64
	ClusterID string
	RaftID    uint64
	promised  string
	elsewhere bool
	yields    bool
	key       KeyState
	seedRound uint64 // the last round in which it responded at a seed address; 0: none
	standing  Standing
	view      []Seen
	reached   bool   // it has answered at the address that it advertises
	since     uint64 // the round of its first answer under that address
}

const (
	// freshRounds is how long an answer counts: a node may miss one round, no more, and still be seen.
	freshRounds = 2
	// hearsayRounds is how long an address that others named is tried.
	hearsayRounds = 20
	// offerRounds is how long a founder waits for all promises. A node that is slow to write takes part; one that died since it
	// was seen must not hold up the others.
	offerRounds = 20
	// tellRounds is how long a node may answer only at another address than the one that it
	// advertises before it is told that address. One lost question must not move a node.
	tellRounds = 4
	// unreachedRounds is how long a node may answer only at another address than the one that it
	// advertises before this node says so. A name may take some seconds to appear in DNS.
	unreachedRounds = 15
	// stuckRounds is when a node that waits for a founder says so.
	stuckRounds = 60
	// aloneRounds is when a node without a cluster or a promise says whom it waits for, some ten seconds after its start; then it says
	// it after twice as many rounds each time.
	aloneRounds = 50
	// backoffRounds bounds the random pause after an attempt that was given up, so that two founders do not meet again
	// and again.
	backoffRounds = 8
	// settleRounds is how long a name must lead to this node only before it founds a cluster of one: some
	// five seconds, in which the nodes that start beside it appear in DNS.
	settleRounds = 25
	warnedMax    = 256
)

// NewDiscovery returns the step machine of a node with the identity in ids.
func NewDiscovery(
	self Seen, size int, ids identities, newID func() string, rand func() uint64, logf func(string, ...any),
) *Discovery {
	return &Discovery{
		self: self, size: size, ids: ids, newID: newID, rand: rand, logf: logf,
		Seen: map[string]*sighting{}, hearsay: map[string]uint64{}, seeds: map[string]string{},
		accepted: map[string]bool{}, warned: map[string]bool{}, sayAt: aloneRounds,
	}
}

// BeginRound starts a round: seeds are the addresses that the seed list resolves to now, missing the hosts that did not
// resolve. It returns whom to ask, in a fixed order.
func (d *Discovery) BeginRound(seeds []string, missing int) []string {
	d.round++
	clear(d.seeds)
	for _, a := range seeds {
		d.seeds[a] = ""
	}
	d.missing = missing
	targets := map[string]bool{}
	for a := range d.seeds {
		targets[a] = true
	}
	for a, round := range d.hearsay {
		if d.round-round > hearsayRounds {
			delete(d.hearsay, a)
			continue
		}
		targets[a] = true
	}
	for inc, s := range d.Seen {
		if d.round-s.round > hearsayRounds {
			delete(d.Seen, inc)
			continue
		}
		targets[s.at] = true
	}
	if g := d.ids.identity().Pending; g != nil {
		for i := range g.Nodes {
			targets[g.Nodes[i].Addr] = true
		}
	}
	delete(targets, d.self.Address)
	if _, own := d.seeds[d.self.Address]; own {
		d.seeds[d.self.Address] = d.self.Incarnation
	}
	out := make([]string, 0, len(targets))
	for a := range targets {
		out = append(out, a)
	}
	slices.Sort(out)
	return out
}

// Question is what to ask everybody in this round.
func (d *Discovery) Question() Ask {
	id := d.ids.identity()
	a := Ask{Version: exchangeVersion, From: d.self, ClusterID: id.ClusterID, RaftID: id.RaftID, View: d.view(), Key: d.Key}
	for _, s := range d.fresh() {
		if !s.reached && s.round-s.since >= tellRounds {
			a.Unreached = append(a.Unreached, Seen{Name: s.Node.Name, Incarnation: s.Node.Incarnation, Address: s.at})
		}
	}
	if g := id.Pending; g != nil {
		a.Promised = g.ClusterID
		if founderOf(g).Incarnation == d.self.Incarnation {
			a.Offer = g // whom it does not name refuses it, which the founder does not count
		}
	}
	return a
}

// Advertise changes the address that this node tells the others.
func (d *Discovery) Advertise(address string) { d.self.Address = address }

// view is this node and those without a cluster that answered it lately, in name order.
func (d *Discovery) view() []Seen {
	list := []Seen{d.self}
	for _, s := range d.fresh() {
		if s.ClusterID == "" && len(list) < viewMax {
			list = append(list, s.Node)
		}
	}
	slices.SortFunc(list, compareSeen)
	return list
}

func compareSeen(a, b Seen) int {
	if c := strings.Compare(a.Name, b.Name); c != 0 {
		return c
	}
	return strings.Compare(a.Incarnation, b.Incarnation)
}

// IsFresh says whether the answer of a node is recent enough to count.
func (d *Discovery) IsFresh(s *sighting) bool { return d.round-s.round < freshRounds }

// fresh returns the other nodes that answered lately, in name order.
func (d *Discovery) fresh() []*sighting {
	var list []*sighting
	for _, s := range d.Seen {
		if d.IsFresh(s) {
			list = append(list, s)
		}
	}
	slices.SortFunc(list, func(a, b *sighting) int { return compareSeen(a.Node, b.Node) })
	return list
}

// self behind an address is found out by asking (peer.ErrSelf).
func (d *Discovery) HeardSelf(addr string) {
	if _, ok := d.seeds[addr]; ok {
		d.seeds[addr] = d.self.Incarnation
	}
	delete(d.hearsay, addr)
}

// Heard takes the answer r to the question a, which this node had put to addr, in this round or an earlier one.
func (d *Discovery) Heard(addr string, a *Ask, r *Reply) error {
	if r.From.Incarnation == d.self.Incarnation {
		d.HeardSelf(addr)
		return nil
	}
	if _, ok := d.seeds[addr]; ok {
		d.seeds[addr] = r.From.Incarnation
	}
	if old := d.Seen[r.From.Incarnation]; len(d.Seen) < seenMax || old != nil {
		s := &sighting{
			Node: r.From, at: addr, round: d.round, ClusterID: r.ClusterID, RaftID: r.RaftID, promised: r.Promised,
			elsewhere: r.Elsewhere, standing: r.Standing, view: r.View, yields: r.Yields, key: r.Key,
		}
		if d.seeds[addr] != "" {
			s.seedRound = d.round
		} else if old != nil {
			s.seedRound = old.seedRound
		}
		d.Seen[r.From.Incarnation] = s
		d.tryAdvertised(s, old)
		d.warnOfKey(s)
	}
	d.Learn(r.View)
	if own := d.ids.identity().ClusterID; own != "" && r.ClusterID != "" && own != r.ClusterID {
		d.Warn("other_cluster", r.ClusterID+" "+addr, "at", addr, "name", r.From.Name, "cluster", r.ClusterID, "own_cluster", own,
			"advice", "the seeds lead to a node of another cluster; it is ignored")
	}

	g := d.ids.identity().Pending
	if g == nil || a.Promised != g.ClusterID {
		return nil
	}
	if founderOf(g).Incarnation == d.self.Incarnation {
		return d.counted(g, r)
	}
	switch {
	case r.Verdict == VerdictGo:
		return d.enter(g)
	case r.Verdict == verdictNone && r.From.Incarnation == founderOf(g).Incarnation:
		return d.release(g, "its founder gave it up")
	}
	return nil
}

// RivalSeed returns the address of a seed that belongs to another cluster, or "". A seed counts for
// hearsayRounds after its last response, so that its restart changes nothing. One that yields is no
// rival of a store with data: a node in production stays ready when empty ones are added wrongly.
func (d *Discovery) RivalSeed(empty bool) (addr string) {
	own := d.ids.identity().ClusterID
	for _, s := range d.Seen {
		isSeed := s.seedRound != 0 && d.round-s.seedRound <= hearsayRounds
		foreign := s.ClusterID != "" && s.ClusterID != own
		if isSeed && foreign && (empty || !s.yields) {
			addr = max(addr, s.at) // the same one in every round
		}
	}
	return addr
}

// tryAdvertised finds out whether s can be reached where it says, which a container behind a
// published port cannot by itself: it advertises an address that exists only on its host. old is
// the answer before, or nil.
func (d *Discovery) tryAdvertised(s, old *sighting) {
	s.reached, s.since = s.at == s.Node.Address, d.round
	if old != nil && old.Node.Address == s.Node.Address {
		s.reached, s.since = s.reached || old.reached, old.since
	}
	if s.reached {
		return
	}
	d.Learn([]Seen{s.Node})
	if d.round-s.since >= unreachedRounds {
		d.Warn("address_unreachable", s.Node.Incarnation+" "+s.Node.Address, "name", s.Node.Name, "advertises", s.Node.Address,
			"answers_at", s.at, "advice", "start that node with FASTPACA_ADVERTISE="+s.at+", or another host:port at which all nodes reach it")
	}
}

// counted is the founder's half of heard.
func (d *Discovery) counted(g *place.Genesis, r *Reply) error {
	if m := among(g, r.From.Incarnation); m != nil {
		if !r.Accepted {
			return d.release(g, fmt.Sprintf("%s refused", m.Name))
		}
		d.accepted[m.Incarnation] = true
	}
	return d.decide(g)
}

// decide founds g when everybody has promised it.
func (d *Discovery) decide(g *place.Genesis) error {
	for i := range g.Nodes {
		if inc := g.Nodes[i].Incarnation; inc != d.self.Incarnation && !d.accepted[inc] {
			return nil
		}
	}
	return d.enter(g)
}

func (d *Discovery) enter(g *place.Genesis) error {
	if err := d.ids.Enter(among(g, d.self.Incarnation).ID, false, g); err != nil {
		return err
	}
	d.logf("cluster_founded", "cluster", g.ClusterID, "nodes", len(g.Nodes), "founder", founderOf(g).Name)
	return nil
}

// release ends a promise that its founder did not keep.
func (d *Discovery) release(g *place.Genesis, why string) error {
	if err := d.ids.abandon(); err != nil {
		return err
	}
	clear(d.accepted)
	d.backoff = d.round + 1 + d.rand()%backoffRounds
	d.logf("founding_given_up", "cluster", g.ClusterID, "why", why)
	return nil
}

// Learn remembers addresses that others name.
func (d *Discovery) Learn(nodes []Seen) {
	for _, n := range nodes {
		own := n.Incarnation == d.self.Incarnation || n.Address == d.self.Address
		if !own && (len(d.hearsay) < seenMax || d.hearsay[n.Address] != 0) {
			d.hearsay[n.Address] = d.round
		}
	}
}

// Forget drops the answers of the nodes that known names, which are then not asked again only
// because they have answered before.
func (d *Discovery) Forget(known func(incarnation string) bool) {
	maps.DeleteFunc(d.Seen, func(incarnation string, _ *sighting) bool { return known(incarnation) })
}

// Warn logs once per event and key.
func (d *Discovery) Warn(event, key string, kv ...any) {
	if k := event + " " + key; !d.warned[k] && len(d.warned) < warnedMax {
		d.warned[k] = true
		d.logf(event, kv...)
	}
}
