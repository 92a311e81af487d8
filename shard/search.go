package shard

import (
	"errors"
	"slices"
	"sync"

	"github.com/fastpaca/context-store/shard/state"
)

// Search returns the page that q asks for of those shards that this node leads: served says which
// they are. It shows every command of theirs that was acknowledged before the call. Where served
// lacks a shard, code says why; with CodeNotLeader another node has it.
//
// The shards are asked for their barriers at once. So a page costs about one round trip to the
// other replicas, and not one for each shard.
func (n *Node) Search(shards state.ShardSet, q *state.ListQuery) (page state.ListPage, served state.ShardSet, code state.Code) {
	b := n.passBarriers(shards)
	machines := make([]*state.Machine, 0, state.Shards)
	for id, m := range b.machines {
		if m != nil {
			machines = append(machines, m)
			served.Add(uint32(id))
		}
	}
	page, err := n.awaitSearch(machines, served, q)
	switch {
	case errors.Is(err, ErrAbandoned):
		return state.ListPage{}, state.ShardSet{}, state.CodeNotLeader
	case errors.Is(err, state.ErrDropped):
		return state.ListPage{}, state.ShardSet{}, n.notLeader() // another leader's snapshot came
	case errors.Is(err, errNoRoom):
		return state.ListPage{}, state.ShardSet{}, state.CodeOverloaded
	case err != nil:
		if !coldError(err) {
			n.fatal(err)
		}
		return state.ListPage{}, state.ShardSet{}, state.CodeUnavailable
	}
	return page, served, b.code
}

// awaitSearch is state.Search for a request. shards are those of the machines.
func (n *Node) awaitSearch(machines []*state.Machine, shards state.ShardSet, q *state.ListQuery) (state.ListPage, error) {
	groups := n.groups[:state.Shards]
	replicated := slices.ContainsFunc(groups, func(g *group) bool { return shards.Has(g.id) && !g.serving.Load() })
	if !replicated {
		return state.Search(machines, q)
	}
	moved := func() bool {
		return slices.ContainsFunc(groups, func(g *group) bool { return shards.Has(g.id) && g.follows() })
	}
	own, revoke := q.Detach()
	defer revoke()
	var page state.ListPage
	var searchErr error
	err := n.awaitRead(func() { page, searchErr = state.Search(machines, own) }, moved)
	if err != nil {
		return state.ListPage{}, err
	}
	if n.AvoidsDisk() && moved() {
		return state.ListPage{}, ErrAbandoned // q.Describe may have abandoned a read, and left out messages
	}
	return page, searchErr
}

// passBarriers waits for the barriers of those shards that this node leads.
func (n *Node) passBarriers(shards state.ShardSet) *searchBarrier {
	b := &searchBarrier{node: n}
	b.wait.Add(1)
	for id := range uint32(state.Shards) {
		if shards.Has(id) {
			b.ask(n.groups[id])
		}
	}
	b.wait.Done()
	b.wait.Wait()
	return b
}

// searchBarrier waits for the barriers of many groups. A group's machine is taken when its barrier
// has passed, by its loop.
type searchBarrier struct {
	node     *Node
	wait     sync.WaitGroup
	machines [state.Shards]*state.Machine

	mu   sync.Mutex
	code state.Code // of a group that did not pass
}

func (b *searchBarrier) ask(g *group) {
	if g.serving.Load() {
		if m := g.live.Load(); g.serving.Load() {
			b.machines[g.id] = m // see Context
			return
		}
	}
	if !g.leads.Load() {
		b.refuse(b.node.notLeader())
		return
	}
	b.wait.Add(1)
	w := &readWait{group: g, round: true, ticks: b.node.timeoutTicks, then: func(index uint64, code state.Code) {
		switch {
		case code != state.CodeOK:
			b.refuse(code)
		case g.applied < index:
			b.refuse(b.node.notLeader()) // its state is gone (Forget)
		default:
			b.machines[g.id] = g.machine
		}
		b.wait.Done()
	}}
	if code := g.loop.box.read(w); code != state.CodeOK {
		b.refuse(code)
		b.wait.Done()
	}
}

// refuse notes why a group did not pass. Of several reasons the one that a caller can do least
// about stays.
func (b *searchBarrier) refuse(code state.Code) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.code == state.CodeOK || b.code == state.CodeNotLeader {
		b.code = code
	}
}
