package cluster

import (
	"context"
	"encoding/json"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/shard/state"

	"github.com/stretchr/testify/require"
)

// previousRules is the version of the previous release in these tests. It is state.ServedRules
// in a release that adds a version.
const previousRules = state.NewestRules - 1

// old makes a node run the previous release, and ancient a much earlier one.
func old(o *Options)     { o.rules = &ruleRange{previousRules, previousRules} }
func ancient(o *Options) { o.rules = &ruleRange{state.RulesFirst, state.RulesFirst} }

func hold(o *Options) { o.HoldRules = true }

// follows waits until all shards on the nodes follow rules.
func (r *rig) follows(rules uint32, names ...string) {
	r.t.Helper()
	for _, name := range names {
		r.wait(name+" follows the new rules", func() bool {
			now, _ := r.nodes[name].Rules()
			return now == rules
		})
	}
}

// rulesStatus is the member "rules" of GET /v1/cluster.
type rulesStatus struct {
	InForce  uint32 `json:"in_force"`
	Newest   uint32
	WaitsFor []struct{ Node, Reason string } `json:"waits_for"`
}

func (n *rigNode) rulesStatus() rulesStatus {
	var s struct{ Rules rulesStatus }
	require.NoError(n.r.t, json.Unmarshal(n.AppendStatus(nil), &s))
	return s.Rules
}

func (s *rulesStatus) reason(node string) string {
	for _, w := range s.WaitsFor {
		if w.Node == node {
			return w.Reason
		}
	}
	return ""
}

// A new node alone has the newest rules before its first write, and after a restart.
func TestRulesAlone(t *testing.T) { inFakeTime(t, testRulesAlone) }

func testRulesAlone(t *testing.T, r *rig) {
	a := r.listen("a").start(nil)
	now, newest := a.Rules()
	require.Equal(t, newest, now)
	a.stop()
	a.start(nil, hold) // too late: the state decides
	r.follows(state.NewestRules, "a")

	// An older node is refused, and told why; a newer one is not.
	b := r.listen("b").start([]string{a.addr}, old)
	r.wait("the older node hears why", func() bool {
		b.mu.Lock()
		defer b.mu.Unlock()
		return strings.Contains(strings.Join(b.log, "\n"), "too old for this cluster")
	})
	require.Nil(t, a.Map().ByName("b"))
	b.stop()
	b.start([]string{a.addr})
	r.waitReady("b")
}

// So has a new cluster, when its founders say that they are ready.
func TestRulesOfNewCluster(t *testing.T) { inFakeTime(t, testRulesOfNewCluster) }

func testRulesOfNewCluster(t *testing.T, r *rig) {
	began := time.Now()
	r.found(nil, "a", "b", "c")
	gaveUp := time.Since(began) >= decideWait
	for name, n := range r.nodes {
		if gaveUp { // on a busy machine founders get ready first, see agreeFirst
			r.wait(name+" has the newest rules", func() bool {
				now, newest := n.Rules()
				return now == newest
			})
		}
		now, newest := n.Rules()
		require.Equal(t, newest, now, name)
	}
}

// The data of an older build, or of a node that holds, gets the newest rules soon after a start.
func TestRulesOfOlderData(t *testing.T) {
	for name, before := range map[string]func(*Options){"older build": old, "hold": hold} {
		t.Run(name, func(t *testing.T) {
			inFakeTime(t, func(t *testing.T, r *rig) {
				a := r.listen("a").start(nil, before)
				r.write("before", 20, "a")
				// Nothing must happen, so there is nothing to wait for.
				time.Sleep(3 * a.opt.pace.Coordinate)
				now, _ := a.Rules()
				require.EqualValues(t, previousRules, now)
				a.stop()
				a.start(nil)
				r.follows(state.NewestRules, "a")
				r.holds("before", 20, "a")
			})
		})
	}
}

// Shards get the rules although their leaders change all the time, and although a leader dies when
// the cluster has raised them and its shards have not.
func TestRulesWhileLeadersChange(t *testing.T) {
	r := newRig(t) // fake time would stand still under the load of transfers
	r.found(old, "a", "b", "c")
	r.write("before", 50, "a", "b", "c")
	for _, name := range []string{"a", "b", "c"} {
		r.nodes[name].stop()
	}
	for _, name := range []string{"a", "b", "c"} {
		r.nodes[name].start(r.seeds)
	}
	ctx, cancel := context.WithCancel(t.Context())
	var moving sync.WaitGroup
	rnd := rand.New(rand.NewPCG(18, 8))
	a, b, c := r.nodes["a"], r.nodes["b"], r.nodes["c"]
	moving.Go(func() {
		for ctx.Err() == nil {
			g, to := uint32(rnd.IntN(place.Shards)), uint64(1+rnd.IntN(3))
			for _, n := range []*rigNode{a, c} {
				_ = n.Shard().Transfer(g, to) // refused where the other one leads
			}
		}
	})
	r.wait("the cluster raises the rules", func() bool { return a.Map().Rules == state.NewestRules })
	b.stop()
	r.follows(state.NewestRules, "a", "c")
	cancel()
	moving.Wait()
	b.start(r.seeds)
	r.follows(state.NewestRules, "a", "b", "c")
	r.holds("before", 50, "a", "b", "c")
}

// The rules are raised when the last node of a cluster knows them and none holds. While they are
// not, every node can go back.
func TestRulesDuringUpgrade(t *testing.T) { inFakeTime(t, testRulesDuringUpgrade) }

func testRulesDuringUpgrade(t *testing.T, r *rig) {
	r.found(old, "a", "b", "c")
	a, b, c := r.nodes["a"], r.nodes["b"], r.nodes["c"]
	again := func(n *rigNode, change ...func(*Options)) {
		n.stop()
		n.start(r.seeds, change...)
		r.waitReady("a", "b", "c")
	}
	again(a)
	again(b)
	r.wait("a waits for c", func() bool { s := a.rulesStatus(); return s.reason("c") == place.RulesOlder })
	c.stop()
	r.wait("a waits for c to come back", func() bool { s := a.rulesStatus(); return s.reason("c") == place.RulesDown })
	c.start(r.seeds, hold)
	r.waitReady("a", "b", "c")
	r.wait("a sees c's setting", func() bool { s := a.rulesStatus(); return s.reason("c") == place.RulesHold })
	time.Sleep(10 * a.opt.pace.Coordinate) // nothing must happen, so there is nothing to wait for
	s := b.rulesStatus()
	require.EqualValues(t, previousRules, s.InForce)
	require.Equal(t, uint32(state.NewestRules), s.Newest)
	again(b, old)
	r.write("before", 50, "a", "b", "c")
	again(b)
	again(c)
	r.follows(state.NewestRules, "a", "b", "c")
	r.holds("before", 50, "a", "b", "c")
	require.Empty(t, a.rulesStatus().WaitsFor)
}

// A node that is down may come back with an older build: the rules wait until it does, or until it
// is taken out of the cluster.
func TestRulesWaitForTheDown(t *testing.T) { inFakeTime(t, testRulesWaitForTheDown) }

func testRulesWaitForTheDown(t *testing.T, r *rig) {
	r.found(old, "a", "b", "c")
	r.write("before", 20, "a", "b", "c")
	a, b, c := r.nodes["a"], r.nodes["b"], r.nodes["c"]
	c.stop()
	for _, n := range []*rigNode{a, b} {
		n.stop()
		n.start(r.seeds)
	}
	r.waitReady("a", "b")
	r.wait("a waits for c", func() bool { s := a.rulesStatus(); return s.reason("c") == place.RulesDown })
	time.Sleep(10 * a.opt.pace.Coordinate) // nothing must happen, so there is nothing to wait for
	require.EqualValues(t, previousRules, a.rulesStatus().InForce)
	require.NoError(t, a.Drain("c"))
	r.follows(state.NewestRules, "a", "b")
	require.Nil(t, a.Map().ByName("c"))
	r.holds("before", 20, "a", "b")
}

// A node that stops when the cluster has raised the rules and its shards have not finishes that
// after its next start, and it is too late to hold.
func TestRulesBetweenTheSteps(t *testing.T) { inFakeTime(t, testRulesBetweenTheSteps) }

func testRulesBetweenTheSteps(t *testing.T, r *rig) {
	seldom := func(o *Options) { o.pace.Coordinate = time.Hour }
	a := r.listen("a").start(nil, old, seldom)
	r.write("before", 20, "a")
	require.NoError(t, a.decide(&place.RaiseRules{Rules: state.NewestRules, NextID: a.Map().NextID}))
	now, _ := a.Rules()
	require.EqualValues(t, previousRules, now)
	a.stop()
	a.start(nil, hold)
	r.follows(state.NewestRules, "a")
	r.holds("before", 20, "a")
}

// The first release leaves the directory as a crash does between the first segment and the raise.
func TestAnInterruptedFirstStartIsReadyOnlyWithTheNewestRules(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		a := r.listen("a").start(nil, ancient)
		r.waitReady("a")
		a.stop()
		a.start(nil, func(o *Options) {
			o.pace.Coordinate = time.Hour // the periodic raise would hide the gap
		})
		r.waitReady("a")
		inForce, newest := a.Rules()
		require.Equal(t, newest, inForce)
	})
}

// Data that is not served must not wait for a node that never returns.
func TestOlderDataIsRaisedWithoutTheDown(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		r.found(ancient, "a", "b", "c")
		r.write("before", 20, "a", "b", "c")
		for _, name := range []string{"a", "b", "c"} {
			r.nodes[name].stop()
		}
		a, b, c := r.nodes["a"], r.nodes["b"], r.nodes["c"]
		a.start(r.seeds)
		b.start(r.seeds)
		r.waitReady("a", "b")
		require.EqualValues(t, previousRules, a.Map().Rules, "the newest version waits for all nodes")
		r.follows(previousRules, "a", "b")
		r.holds("before", 20, "a", "b")

		c.start(r.seeds)
		r.follows(state.NewestRules, "a", "b", "c")
		r.holds("before", 20, "a", "b", "c")
	})
}

func TestNewClusterUnderHoldHasThePreviousVersion(t *testing.T) {
	inFakeTime(t, func(t *testing.T, r *rig) {
		r.found(hold, "a", "b", "c")
		time.Sleep(10 * r.nodes["a"].opt.pace.Coordinate) // nothing must happen, so there is nothing to wait for
		for name, n := range r.nodes {
			inForce, _ := n.Rules()
			require.EqualValues(t, previousRules, inForce, name)
		}
	})
}
