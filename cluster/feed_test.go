package cluster

import (
	"fmt"
	"testing"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

// follower reads a feed of all contexts through one node, as httpd/stream does.
type follower struct {
	n     *rigNode
	wake  chan struct{}
	watch *state.Watch
	after [state.Shards]uint64
	left  state.ShardSet
	seen  map[string]int // events by id
}

func (n *rigNode) follow() *follower {
	f := &follower{n: n, wake: make(chan struct{}, 1), seen: map[string]int{}, left: state.AllShards()}
	n.r.wait("a feed opens", func() bool { return n.Newest(&f.after) == state.CodeOK })
	f.watch = n.Watch(&state.Filter{}, f.wake)
	return f
}

// look reads what has changed, if the watch was woken. Shards that do not answer are left.
func (f *follower) look() {
	select {
	case <-f.wake:
	default:
	}
	for i, word := range f.watch.Take() {
		f.left[i] |= word
	}
	var failed state.ShardSet
	for f.left.Len() > 0 {
		group := f.left.First()
		f.left[group/64] &^= 1 << (group % 64)
		page, code := f.n.Changes(group, &state.ChangeQuery{After: f.after[group], MaxBytes: 1 << 20})
		if code != state.CodeOK {
			failed.Add(group)
			continue
		}
		f.after[group] = page.Through
		for i := range page.Items {
			f.seen[page.Items[i].ID]++
		}
	}
	f.left = failed
}

// TestFeedThroughNodesWithoutReplica: with four nodes each has 3 of 4 replicas, and yet a feed
// through any of them has all changes, also of shards whose node has died.
func TestFeedThroughNodesWithoutReplica(t *testing.T) {
	inFakeTime(t, testFeedThroughNodesWithoutReplica)
}

func testFeedThroughNodesWithoutReplica(t *testing.T, r *rig) {
	names := []string{"n1", "n2", "n3", "n4"}
	r.found(nil, names...)
	r.wait("all nodes follow the newest rules", func() bool {
		var entries [state.Shards]uint64
		for _, name := range names {
			if r.nodes[name].Newest(&entries) != state.CodeOK {
				return false
			}
		}
		return true
	})
	n := r.nodes["n1"]
	held := 0
	for group := range uint32(state.Shards) {
		if n.holds(n.member.Load(), group) {
			held++
		}
	}
	require.Less(t, held, state.Shards, "some shards are elsewhere")
	require.Positive(t, held)

	f, g := n.follow(), r.nodes["n2"].follow()
	writes := func(prefix string, through *rigNode) {
		t.Helper()
		const count = 100
		r.each("writes", count, func(i int) bool {
			return through.put(fmt.Sprint(prefix, i)) == state.CodeOK
		})
		for _, f := range []*follower{f, g} {
			r.wait("the feed of "+f.n.name+" has all of "+prefix, func() bool {
				f.look()
				for i := range count {
					if f.seen[fmt.Sprint(prefix, i)] == 0 {
						return false
					}
				}
				return true
			})
		}
	}
	writes("a", r.nodes["n3"])
	writes("b", r.nodes["n1"])
	r.nodes["n4"].stop()
	writes("c", r.nodes["n3"])

	n.Unwatch(f.watch)
	r.nodes["n2"].Unwatch(g.watch)
	r.wait("nobody is asked any more", func() bool {
		n.far.mu.Lock()
		defer n.far.mu.Unlock()
		return !n.far.running && len(n.far.asking) == 0
	})
}
