package main

import (
	"fmt"
	"time"

	"github.com/fastpaca/context-store/bench/hist"
	"github.com/fastpaca/context-store/bench/load"
	"github.com/fastpaca/context-store/bench/report"
	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// peersScenario runs only where -only names it: it takes longer than any other, and needs programs
// that are not ours.
var peersScenario = scenario{
	"peers", "beside Redis Streams and NATS JetStream; only with -only peers, or make bench-peers", 340, 100, besidePeers,
}

// rival is one of the servers that are compared. All do the same work.
type rival struct {
	*server
	name   string
	plan   func(conns int) load.Plan // without times
	stored func() (uint64, error)    // the messages that the server has; nil for a floor

	idle   int64                  // resident bytes of all nodes before the first append
	memory float64                // and by how much they grew for each message
	rounds map[int][]report.Round // by the number of connections
}

// comparison is the outcome of a part. The first rival is the floor.
type comparison struct {
	conns  []int
	rivals []*rival
}

const (
	nameOurs    = "Fastpaca"
	nameSingle  = "Fastpaca, GOMAXPROCS=1" // Redis carries out commands on one processor, too
	nameCluster = "Fastpaca, 3 nodes"
	nameRedis   = "Redis"
	nameNATS    = "NATS, 3 nodes"
)

// besidePeers measures appends and reads side by side with the servers that people would use in
// place of ours. Each server gets the same 200-byte messages for 256 conversations, and syncs a
// message to disk before it acknowledges it.
func besidePeers(b *bench) error {
	var done []comparison
	for _, part := range []func(*bench) (comparison, error){appendsOnOneNode, appendsOnThreeNodes, lastMessages} {
		c, err := part(b)
		if err != nil {
			return err
		}
		b.stopAll()
		done = append(done, c)
	}
	one, three, reads := done[0], done[1], done[2]
	for _, n := range one.conns {
		b.claimRatio(fmt.Sprintf("peers.appends.%d", n), fmt.Sprintf("appends, %d connections, of Redis'", n),
			one.rounds(nameOurs, n), one.rounds(nameRedis, n), 100)
		b.claimRatio(fmt.Sprintf("peers.single.%d", n), fmt.Sprintf("the same with GOMAXPROCS=1, %d connections", n),
			one.rounds(nameSingle, n), one.rounds(nameRedis, n), 100)
	}
	for n, target := range map[int]float64{64: 60, 256: 75} {
		b.claimRatio(fmt.Sprintf("peers.cluster.%d", n), fmt.Sprintf("appends on three nodes, %d connections, of the floor", n),
			three.rounds(nameCluster, n), three.rivals[0].rounds[n], target)
	}
	b.claimRatio("peers.cluster.reads", "last messages on three nodes, of the floor",
		reads.rounds(nameCluster, readConns), reads.rivals[0].rounds[readConns], 75)
	return b.publishPeers(one, three, reads)
}

// named returns a rival, nil if it did not take part.
func (c comparison) named(name string) *rival {
	for _, r := range c.rivals {
		if r.name == name {
			return r
		}
	}
	return nil
}

// rounds returns what a rival reached with that many connections.
func (c comparison) rounds(name string, conns int) []report.Round { return c.named(name).rounds[conns] }

func (b *bench) claimRatio(id, what string, ours, theirs []report.Round, percent float64) {
	b.claim(id, what, scale(hist.Ratios(rates(ours), rates(theirs)), 100), "%", atLeast(percent))
}

func appendsOnOneNode(b *bench) (c comparison, err error) {
	floor, err := b.durableFloor()
	if err != nil {
		return c, err
	}
	ours, err := b.startOurs("")
	if err != nil {
		return c, err
	}
	single, err := b.startOurs(b.path("single"), "GOMAXPROCS=1")
	if err != nil {
		return c, err
	}
	redis, err := b.startRedis()
	if err != nil {
		return c, err
	}
	c = comparison{[]int{1, 64, 256}, []*rival{
		b.httpRival("floor", floor), b.httpRival(nameOurs, ours), b.httpRival(nameSingle, single), redis,
	}}
	return c, b.compareAppends("one node", c)
}

// appendsOnThreeNodes begins with 3 connections, so that each node has one. The floor is the one of
// a single node.
func appendsOnThreeNodes(b *bench) (c comparison, err error) {
	floor, err := b.durableFloor()
	if err != nil {
		return c, err
	}
	ours, err := b.startCluster(b.share())
	if err != nil {
		return c, err
	}
	nats, err := b.startNATS()
	if err != nil {
		return c, err
	}
	c = comparison{[]int{clusterNodes, 64, 256}, []*rival{b.httpRival("floor", floor), b.httpRival(nameCluster, ours), nats}}
	return c, b.compareAppends("three nodes", c)
}

// httpRival is the durable floor or ours.
func (b *bench) httpRival(name string, s *server) *rival {
	r := &rival{server: s, name: name, plan: func(conns int) load.Plan { return appendPlan(s, conns, 0, 0) }}
	if s.kind != kindDurable {
		r.stored = func() (uint64, error) { return b.storedSeqs(s, appendPrefix, appendContexts) }
	}
	return r
}

// compareAppends measures appends, and fails unless each server has as many messages as it
// acknowledged.
func (b *bench) compareAppends(nodes string, c comparison) error {
	for _, r := range c.rivals {
		if r.kind == kindOurs || r.kind == kindCluster {
			if err := b.putContexts(r.server, appendPrefix, appendContexts, appendConfig); err != nil {
				return err
			}
		}
		var err error
		if r.idle, err = r.resident(); err != nil {
			return err
		}
	}
	if err := b.takeTurns("appends, "+nodes, 0.42, c); err != nil {
		return err
	}
	b.showRivals(fmt.Sprintf("Appends of %d-byte messages to %d conversations, %s", messageBytes, appendContexts, nodes), c)
	b.rep.Table("Resident memory after these appends", "server", "messages", "MB", "growth in bytes a message")
	for _, r := range c.rivals {
		if r.stored == nil {
			continue
		}
		n, err := r.stored()
		if err != nil {
			return err
		}
		if n != b.acked[r.server] {
			return fmt.Errorf("%s has %d messages, %d were acknowledged", r.name, n, b.acked[r.server])
		}
		rss, err := r.resident()
		if err != nil {
			return err
		}
		r.memory = float64(rss-r.idle) / float64(n)
		b.rep.Row(r.name, report.Number(float64(n), ""), report.Number(float64(rss)/1e6, ""), report.Number(r.memory, ""))
		b.rep.Fact("peers.memory."+r.kind, r.name+", resident memory a message", r.memory, "bytes")
	}
	return nil
}

// resident is the memory of all nodes.
func (s *server) resident() (sum int64, err error) {
	for _, n := range s.nodes() {
		m, err := proc.Mem(n.PID())
		if err != nil {
			return 0, err
		}
		sum += m.RSS
	}
	return sum, nil
}

// takeTurns measures each server for a short time at each number of connections, in rounds. The
// order rotates, so that none always comes first.
func (b *bench) takeTurns(what string, share float64, c comparison) error {
	rounds := b.pickInt(10, 3)
	window := b.pickTime(time.Second, 400*time.Millisecond)
	for _, r := range c.rivals {
		r.rounds = map[int][]report.Round{}
	}
	for round := range rounds {
		b.stepOf(share/float64(rounds), "%s, round %d of %d", what, round+1, rounds)
		for _, n := range c.conns {
			for i := range c.rivals {
				r := c.rivals[(i+round)%len(c.rivals)]
				p := r.plan(n)
				p.Warmup, p.Duration = window/5, window
				got, err := b.measure(r.server, p, fmt.Sprintf("%s, %d connections", what, n), round)
				if err != nil {
					return err
				}
				r.rounds[n] = append(r.rounds[n], got)
			}
		}
	}
	return nil
}

// showRivals adds the table of a comparison.
func (b *bench) showRivals(title string, c comparison) {
	b.rep.Table(title+" (medians of rounds; latency, and processor time of servers and client, in us a request)",
		"connections", "server", "a second", "range", "of the floor", "range", "p50", "p99", "servers", "client")
	for _, n := range c.conns {
		for _, r := range c.rivals {
			got := r.rounds[n]
			share := ofFloor(c, r, n)
			b.rep.Row(fmt.Sprint(n), r.name, num(rates(got)), spread(rates(got)), report.Number(hist.Median(share), "%"),
				spread(share), num(p50s(got)), num(p99s(got)), num(cpus(got)), num(clientCPUs(got)))
		}
	}
}

// ofFloor is the throughput of r in percent of the floor's, round by round.
func ofFloor(c comparison, r *rival, conns int) []float64 {
	return scale(hist.Ratios(rates(r.rounds[conns]), rates(c.rivals[0].rounds[conns])), 100)
}

// spread is the range of xs for a table.
func spread(xs []float64) string {
	lo, hi := hist.Spread(xs)
	return report.Number(lo, "") + " .. " + report.Number(hi, "")
}
