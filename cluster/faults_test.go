package cluster

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/stretchr/testify/require"
)

func panicAtPoison(o *Options) {
	o.Shard.InApply = func(cmd []byte) {
		if bytes.Contains(cmd, []byte("poison")) {
			panic("a bug")
		}
	}
}

func TestPanicOnAllNodes(t *testing.T) { inFakeTime(t, testPanicOnAllNodes) }

func testPanicOnAllNodes(t *testing.T, r *rig) {
	r.found(panicAtPoison, "a", "b", "c")
	r.wait("the entry is in the log", func() bool {
		r.nodes["a"].put("poison")
		return len(r.nodes["a"].Faults()) > 0
	})
	reports := func() {
		for name, n := range r.nodes {
			r.wait(name+" is ready and names the entry", func() bool {
				ready, _ := n.Ready()
				return ready && n.UnavailableShards() == 1 && len(n.Faults()) >= 2
			})
			// An operator decides by the leader whether the entry may be skipped.
			leaderless := fmt.Sprintf(`{"shard":%d,"leader":null`, state.Of([]byte("poison")))
			r.wait("the status of "+name+" has the context and no leader", func() bool {
				status := string(n.AppendStatus(nil))
				return strings.Contains(status, `"context_id":"poison"`) && strings.Contains(status, leaderless)
			})
			for i := range 20 {
				if key := fmt.Sprint(name, i); state.Of([]byte(key)) != state.Of([]byte("poison")) {
					require.Equal(t, state.CodeOK, r.answer("a write", func() state.Code { return n.put(key) }))
				}
			}
		}
	}
	reports()

	// A rolling restart must not wait for the shard.
	for _, n := range r.nodes {
		if len(n.Shard().Faults()) == 0 {
			n.stop()
			n.start(r.seeds, panicAtPoison)
		}
	}
	reports()
}

// Where only one node has the bug, as during an upgrade, it is not ready and the others serve.
func TestPanicOnOneNode(t *testing.T) { inFakeTime(t, testPanicOnOneNode) }

func testPanicOnOneNode(t *testing.T, r *rig) {
	r.found(func(o *Options) {
		if o.Dir.Identity.Name == "c" {
			panicAtPoison(o)
		}
	}, "a", "b", "c")
	a, c := r.nodes["a"], r.nodes["c"]
	r.wait("the write", func() bool { return a.put("poison") == state.CodeOK })
	r.wait("c is not ready", func() bool { _, why := c.Ready(); return why == "shard_stopped" })
	r.wait("a names it", func() bool {
		faults := a.Faults()
		return len(faults) == 1 && faults[0].Node == "c"
	})
	r.waitReady("a", "b")
	require.Equal(t, state.CodeOK, r.answer("a read through c", func() state.Code { return c.get("poison") }))
	// A shard counts for a moment whenever its leadership moves.
	r.wait("c serves all shards", func() bool { return c.UnavailableShards() == 0 })

	c.stop()
	c.start(r.seeds)
	r.waitReady("c")
	r.wait("a forgets it", func() bool { return len(a.Faults()) == 0 })
}
