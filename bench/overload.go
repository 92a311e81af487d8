package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/fastpaca/context-store/bench/report"
)

var overloadScenario = scenario{
	"overload", "turns at twice the capacity of one node, in an open loop, and the recovery; only with -only overload", 70, 40, overload,
}

const (
	// overloadConns is how many turns are in flight at most. Later ones wait in the client.
	overloadConns = 2048
	// patience is how long a turn may take and still count as a success.
	patience = 2 * time.Second
	// recoveryTime after the overload, latency has to be normal.
	recoveryTime = 10 * time.Second
)

// overload finds the capacity in a closed loop. It then offers a fifth of that, twice that, and a
// fifth again.
func overload(b *bench) error {
	a, err := newAgent()
	if err != nil {
		return err
	}
	t := &turnBench{bench: b, agent: a, tokens: b.opt.steady.tokens, conversations: b.opt.steady.conversations}
	b.stepOf(0.3, "filling")
	s, how, err := t.activeStore(func() (*server, error) { return t.startOurs("") })
	if err != nil {
		return err
	}
	b.stepOf(0.7, "turns")
	span := b.pickTime(10*time.Second, 4*time.Second)
	capacity, err := s.capacity(a, how, span)
	if err != nil {
		return err
	}
	calm := phase{capacity / 5, span}
	outcomes, err := s.openLoop(a, how, overloadConns, calm, phase{2 * capacity, span}, phase{calm.rate, recoveryTime}, calm)
	if err != nil {
		return err
	}
	during := between(outcomes, span, 2*span)
	rejected := len(slices.DeleteFunc(slices.Clone(during), func(o outcome) bool { return o.err == nil }))
	served := len(slices.DeleteFunc(during, func(o outcome) bool { return o.err != nil || o.took > patience }))
	before, after := between(outcomes, 0, span), between(outcomes, 2*span+recoveryTime, 3*span+recoveryTime)
	if err := firstError(slices.Concat(before, after)); err != nil {
		return t.explain(s.server, err)
	}
	b.rep.Fact("overload.capacity", "turns a second in a closed loop", float64(capacity), "")
	b.rep.Fact("overload.rejected", "turns a second that were rejected", float64(rejected)/span.Seconds(), "")
	b.claim("overload.served", fmt.Sprintf("turns served within %v at twice the capacity, of the capacity", patience),
		[]float64{100 * float64(served) / span.Seconds() / float64(capacity)}, "%", atLeast(80))
	normal := quantileMs(before, 0.99)
	b.claim("overload.recovered", fmt.Sprintf("p99 %v later, of the %s ms before", recoveryTime, report.Number(normal, "")),
		[]float64{quantileMs(after, 0.99) / normal}, "x", atMost(2))
	return nil
}
