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

// describe returns r as a line, with ratios to baseline unless that is nil.
func (r *result) describe(baseline *result) string {
	ms := func(d time.Duration) float64 { return d.Seconds() * 1000 }
	line := fmt.Sprintf("p50 %.1f, p99 %.1f, slowest %.1f ms; %d turns, %d retries; event %.1f s",
		ms(r.p50), ms(r.p99), ms(r.slowest), r.turns, r.retries, r.event.Seconds())
	if baseline != nil {
		line += fmt.Sprintf("; p99 %.1f x, slowest %.1f x", ms(r.p99)/ms(baseline.p99), ms(r.slowest)/ms(baseline.slowest))
	}
	return line
}
