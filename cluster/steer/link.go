package steer

import (
	"cmp"
	"slices"
	"time"
)

const (
	// ProbeTimeout bounds the wait for the response to a probe.
	ProbeTimeout = 2 * time.Second
	// tripsKept round trips describe a link. They cover five seconds or more.
	tripsKept = 24
	// worseFactor is how much worse than the others a peer must be.
	worseFactor = 3

	// slowMargin comes on top of that. It is far above the round trip between availability zones.
	slowMargin = 30 * time.Millisecond
	// slowAfter is how long a peer must be slow. A burst of snapshots is over sooner.
	slowAfter = 10 * time.Second

	// stallMargin is by how much a round trip must exceed twice the usual one to be a stall.
	stallMargin = 150 * time.Millisecond
	// Stalls that add up to stalledMargin in stallWindow delay more than one request in a hundred.
	stalledMargin = time.Second
	stallWindow   = time.Minute
)

// link is how one peer has responded to this node's probes.
type link struct {
	trips    []time.Duration // the last round trips, oldest first
	delay    time.Duration   // their upper quartile: a throttled node is fast part of the time
	usual    time.Duration   // their median
	stalls   []stall         // within stallWindow, oldest first
	stalling bool            // the last probe was part of a stall
	slow     lasting
}

// stall is a run of probes that were late or lost.
type stall struct{ began, longest time.Duration }

// observe records a round trip.
func (l *link) observe(now, trip time.Duration) {
	if trip > 2*l.usual+stallMargin {
		l.stall(now, trip)
	} else {
		l.stalling = false
	}
	if len(l.trips) == tripsKept {
		l.trips = slices.Delete(l.trips, 0, 1)
	}
	l.trips = append(l.trips, trip)
	sorted := slices.Clone(l.trips)
	l.usual = median(sorted)
	l.delay = sorted[len(sorted)*3/4]
}

// stall records a probe that was late by length, or lost.
func (l *link) stall(now, length time.Duration) {
	if len(l.trips) == 0 {
		return // the peer has yet to start
	}
	if !l.stalling {
		l.stalls = append(l.stalls, stall{began: now})
	}
	l.stalling = true
	if len(l.stalls) > 0 { // else this one began before the window
		last := &l.stalls[len(l.stalls)-1]
		last.longest = max(last.longest, min(length, ProbeTimeout))
	}
}

// forgetStalls drops the stalls that began before the window.
func (l *link) forgetStalls(now time.Duration) {
	l.stalls = slices.DeleteFunc(l.stalls, func(s stall) bool { return now-s.began > stallWindow })
}

// stalled returns the sum of the stalls without the longest, since one crash is no pattern.
func (l *link) stalled() time.Duration {
	var sum, longest time.Duration
	for _, s := range l.stalls {
		sum += s.longest
		longest = max(longest, s.longest)
	}
	return sum - longest
}

// judge compares the link with this node's other working links. If this node is the slow one, or
// all are, they look alike.
func (l *link) judge(now time.Duration, others []*link) Reason {
	if len(others) == 0 {
		l.slow = lasting{}
		return Fit
	}
	var delays, stalled []time.Duration
	for _, other := range others {
		delays = append(delays, other.delay)
		stalled = append(stalled, other.stalled())
	}
	slower := l.delay > worseFactor*median(delays)+slowMargin
	switch {
	case l.slow.update(now, slower) >= slowAfter:
		return Slow
	case l.stalled() > worseFactor*median(stalled)+stalledMargin:
		return Freezes
	}
	return Fit
}

// median sorts values, which are not empty, and returns the middle one, or the greater of two.
func median[T cmp.Ordered](values []T) T {
	slices.Sort(values)
	return values[len(values)/2]
}

// lasting measures how long a condition has held without a break.
type lasting struct {
	holds bool
	since time.Duration
}

// update returns that duration, which is 0 if the condition does not hold.
func (l *lasting) update(now time.Duration, holds bool) time.Duration {
	if !holds || !l.holds {
		l.since = now
	}
	l.holds = holds
	return now - l.since
}
