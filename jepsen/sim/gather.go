package sim

import (
	"math"
	"strconv"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// gathering is a list or a search of all contexts.
type gathering struct {
	w         *World
	isSearch  bool     // it also reads the messages
	floors    []moment // what was known of each context when it arrived
	shards    state.ShardSet
	witnesses state.Witnesses
}

// gatherList has a node accept a list, collect witnesses and ask the leaders. Safety must not depend
// on that node's map. So the witness is any node, and every node is asked for every shard.
func (w *World) gatherList() {
	accepting, witness := w.any(), w.any()
	if !accepting.running() {
		return
	}
	g := &gathering{w: w, isSearch: w.rng.IntN(2) == 0}
	for _, ctx := range w.model.contexts {
		g.floors = append(g.floors, ctx.seen)
		g.shards.Add(ctx.shard)
	}
	g.send(accepting, witness, func() {
		g.collectWitnesses(witness, accepting.id)
		g.send(witness, accepting, func() {
			for _, m := range w.machines {
				// The question passes every partition, or it would hardly ever reach a deposed leader.
				if m.up() {
					m.in(0, func() { g.serve(m) })
				}
			}
		})
	})
}

// send runs f on a machine, unless the network loses the call.
func (g *gathering) send(from, to *machine, f func()) {
	if from == to {
		f()
	} else if to.up() {
		g.w.net.carry(from, to, f)
	}
}

func (g *gathering) collectWitnesses(m *machine, caller uint64) {
	for group := range uint32(state.Shards) {
		if !g.shards.Has(group) {
			continue
		}
		point := m.node.ReadPoint(group, caller)
		if point.Index == shard.Follows {
			g.witnesses = g.witnesses.Append(state.Witness{Shard: group, Node: m.id, Term: point.Term})
		}
	}
}

// serve has a machine answer for the shards that it believes to lead.
func (g *gathering) serve(m *machine) {
	if !m.running() {
		return
	}
	q := &state.ListQuery{Order: state.ByID, Limit: shard.ListMax, MaxBytes: math.MaxInt, Witnesses: g.witnesses}
	if g.isSearch {
		q.Describe = func(v *state.View) []byte { return v.AppendContext(nil) }
	}
	life, waited := m.life, false
	done := func(page state.ListPage, served state.ShardSet, _ state.Code) {
		if m.life != life || served.Len() == 0 {
			return
		}
		g.w.count.Gathered++
		if !waited && len(g.witnesses) > 0 {
			g.w.count.Witnessed++
		}
		g.checkPage(m, page, served)
	}
	m.guard("list", func() { m.node.SubmitSearch(g.shards, q, done) })
	waited = true
	m.wake()
}

// checkPage requires that no context of the served shards is missing, outdated or back from a purge.
func (g *gathering) checkPage(m *machine, page state.ListPage, served state.ShardSet) {
	versions := map[string]uint64{}
	for _, item := range page.Items {
		version, err := strconv.ParseUint(between(item.JSON, `"version":`, `,`), 10, 64)
		if err != nil && !isUnusual(string(item.Key.ID)) {
			g.w.violate("%s lists %s: %v", m, item.JSON, err)
		}
		versions[string(item.Key.ID)] = version
	}
	for i, ctx := range g.w.model.contexts {
		if !served.Has(ctx.shard) {
			continue
		}
		floor := g.floors[i]
		if floor.life() != ctx.life.number {
			continue // a purge was in flight, so the page may show either incarnation
		}
		version, isListed := versions[string(ctx.id)]
		shown := moment(ctx.life.number) << 32
		if isListed {
			shown = ctx.life.at(version)
		}
		if shown < floor || isListed && !ctx.created() {
			g.w.violate("stale list (search: %t): %s shows %s of %s, %s was known when it arrived", g.isSearch, m, shown, ctx.id, floor)
		}
	}
}
