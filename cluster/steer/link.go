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

	// A slow peer takes slowFactor times as long as the others, plus slowMargin. That is far above
	// the round trip between availability zones.
	slowFactor = 4
	slowMargin = 30 * time.Millisecond
	// slowAfter is how long a peer must be slow. A burst of snapshots is over sooner.
	slowAfter = 15 * time.Second

	// stallMargin is by how much a round trip must exceed the usual one to be a stall.
	stallMargin = 150 * time.Millisecond
	// stallFactor is how much longer than those of the others a peer's stalls must be.
	stallFactor = 3
	// Stalls that add up to stalledMargin in stallWindow delay more than one request in a hundred.
	stalledMargin = time.Second
	stallWindow   = time.Minute
	// freezesAfter leaves time for the other links to report a stall that they have shared.
	freezesAfter = time.Second
	// freshStall is how long after its beginning a stall can make a peer unfit.
	freshStall = ProbeTimeout + 3*time.Second
)

// link is how one peer has responded to this node's probes.
type link struct {
	trips         []time.Duration // the last round trips, oldest first
	delay         time.Duration   // their upper quartile: a throttled node is fast part of the time
	usual         time.Duration   // their median
	stalls        []stall         // within stallWindow, oldest first
	repeated      []time.Duration // their lengths without the longest, ascending
	stalling      bool            // the last probe was part of a stall
	slow, freezes lasting
}

// stall is a run of probes that were late or lost.
type stall struct{ began, longest time.Duration }

// observe records a round trip.
func (l *link) observe(now, trip time.Duration) {
	if trip > l.usual+stallMargin {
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

// updateStalls drops the stalls that began before the window, and brings repeated up to date.
func (l *link) updateStalls(now time.Duration) {
	l.stalls = slices.DeleteFunc(l.stalls, func(s stall) bool { return now-s.began > stallWindow })
	l.repeated = l.repeated[:0]
	for _, s := range l.stalls {
		l.repeated = append(l.repeated, s.longest)
	}
	slices.Sort(l.repeated)
	l.repeated = l.repeated[:max(len(l.repeated)-1, 0)] // one crash is no pattern
}

// noise returns how late a probe is more than once a minute.
func (l *link) noise() time.Duration {
	if len(l.repeated) == 0 {
		return l.usual + stallMargin/2
	}
	return l.repeated[len(l.repeated)-1]
}

// judge compares the link with this node's other working links. If this node is the slow one, or
// all are, they look alike.
func (l *link) judge(now time.Duration, others []*link) Reason {
	if len(others) == 0 {
		l.slow, l.freezes = lasting{}, lasting{}
		return Fit
	}
	var delays, noises []time.Duration
	for _, other := range others {
		delays = append(delays, other.delay)
		noises = append(noises, other.noise())
	}
	// In a busy cluster all nodes stall, in bursts. Only much longer stalls single one out.
	var stalled time.Duration
	unusual := stallFactor * median(noises)
	for _, length := range l.repeated {
		if length > unusual {
			stalled += length
		}
	}
	// Only a new stall begins the verdict. Old ones seem unusual too once the peer that shared them
	// is down.
	fresh := slices.ContainsFunc(l.stalls, func(s stall) bool { return s.longest > unusual && now-s.began < freshStall })
	slowFor := l.slow.update(now, l.delay > slowFactor*median(delays)+slowMargin)
	freezesFor := l.freezes.update(now, stalled > stalledMargin && (fresh || l.freezes.holds))
	switch {
	case slowFor >= slowAfter:
		return Slow
	case freezesFor >= freezesAfter:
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
