package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/fastpaca/context-store/bench/report"
)

var overloadScenario = scenario{
	"overload", "turns at twice the capacity of one and of three nodes, and the recovery; only with -only overload", 140, 80, overload,
}

const (
	// overloadConns are open at the start. Like independent users, a turn that finds them busy opens its own,
	// up to mostOverloadConns. A queue in the driver would hide the load from the nodes, and count against them.
	overloadConns     = 2048
	mostOverloadConns = 16_000
	// patience is how long a turn may take and still count as a success.
	patience = 2 * time.Second
	// recoveryTime after the overload, latency has to be normal.
	recoveryTime = 10 * time.Second
	termsMetric  = "fastpaca_raft_terms_total"
)

func overload(b *bench) error {
	a, err := newAgent()
	if err != nil {
		return err
	}
	t := &turnBench{bench: b, agent: a, tokens: b.opt.steady.tokens, conversations: b.opt.steady.conversations}
	err = t.overload("one", func() (*server, error) { return t.startOurs("") })
	if err != nil {
		return err
	}
	b.stopAll()
	return t.overload("three", func() (*server, error) { return t.startCluster(t.share()) })
}

// overload finds the capacity in a closed loop. It then offers a tenth of that, twice that, and a
// tenth again.
func (t *turnBench) overload(name string, start func() (*server, error)) error {
	t.stepOf(0.5, "%s", name)
	s, how, err := t.activeStore(start)
	if err != nil {
		return err
	}
	span := t.pickTime(10*time.Second, 4*time.Second)
	capacity, err := s.capacity(t.agent, how, span)
	if err != nil {
		return err
	}
	changes, err := t.countLeaderChanges(s.server)
	if err != nil {
		return err
	}
	calm := phase{capacity / 10, span}
	conns := connections{overloadConns, mostOverloadConns}
	outcomes, err := s.openLoop(t.agent, how, conns, calm, phase{2 * capacity, span}, phase{calm.rate, recoveryTime}, calm)
	if err != nil {
		return err
	}
	terms, err := changes()
	if err != nil {
		return err
	}
	before, after := between(outcomes, 0, span), between(outcomes, 2*span+recoveryTime, 3*span+recoveryTime)
	if err := firstError(slices.Concat(before, after)); err != nil {
		return t.explain(s.server, err)
	}
	var served, rejected float64
	for _, o := range between(outcomes, span, 2*span) {
		switch {
		case o.err != nil:
			rejected++
		case o.took <= patience:
			served++
		}
	}
	id, label := "overload."+name+".", name+": "
	t.rep.Fact(id+"capacity", label+"turns a second in a closed loop", float64(capacity), "")
	t.rep.Fact(id+"rejected", label+"turns a second that were rejected", rejected/span.Seconds(), "")
	t.rep.Fact(id+"terms", label+"leader changes", terms, "")
	t.claim(id+"served", fmt.Sprintf("%sturns served within %v at twice the capacity, of the capacity", label, patience),
		[]float64{100 * served / span.Seconds() / float64(capacity)}, "%", atLeast(80))
	normal := quantileMs(before, 0.99)
	t.claim(id+"recovered", fmt.Sprintf("%sp99 %v later, of the %s ms before", label, recoveryTime, report.Number(normal, "")),
		[]float64{quantileMs(after, 0.99) / normal}, "x", atMost(2))
	return nil
}
