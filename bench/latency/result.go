package main

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// result summarizes the turns of one run.
type result struct {
	turns             int
	p50, p99, slowest time.Duration
	retries           int64
	event             time.Duration // how long the event took
}

func summarize(turns []turn, retries int64, event time.Duration) (*result, error) {
	if len(turns) == 0 {
		return nil, errors.New("no turn was measured; raise -rate or -duration")
	}
	var took []time.Duration
	for _, t := range turns {
		took = append(took, t.took)
	}
	slices.Sort(took)
	last := len(took) - 1
	return &result{turns: len(took), p50: took[last/2], p99: took[last*99/100], slowest: took[last], retries: retries, event: event}, nil
}

var tableHead = []string{
	"event", "p50, ms", "p99, ms", "slowest, ms", "turns", "retries", "event, s", "p99, of the undisturbed run's", "slowest, of that run's",
}

// row returns the cells under tableHead, with ratios to baseline unless that is nil.
func (r *result) row(event string, baseline *result) []string {
	in := func(d, unit time.Duration) string { return fmt.Sprintf("%.1f", float64(d)/float64(unit)) }
	const ms = time.Millisecond
	cells := []string{event, in(r.p50, ms), in(r.p99, ms), in(r.slowest, ms), fmt.Sprint(r.turns), fmt.Sprint(r.retries), in(r.event, time.Second)}
	if baseline == nil {
		return append(cells, "", "")
	}
	return append(cells, in(r.p99, baseline.p99), in(r.slowest, baseline.slowest))
}
