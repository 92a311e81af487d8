package summarizer

import (
	"time"

	"github.com/fastpaca/context-store/internal/backoff"
)

const (
	// backoffMin is the first backoff. Each further one is twice as long.
	backoffMin = time.Second
	// backoffMax is the longest backoff from a failing provider, and from a context that is in
	// use. An idle context waits as long as it has been idle, up to idleBackoffMax.
	backoffMax     = 5 * time.Minute
	idleBackoffMax = 24 * time.Hour
	// retryAfterMax is the longest Retry-After that is honored.
	retryAfterMax = time.Hour
	// streakMax is how many calls in a row may produce nothing before all contexts back off. The
	// cause is then the model or its settings, not one conversation.
	streakMax = 8
)

// waitAfter returns the wait after so many failures in a row.
func waitAfter(failures int, most time.Duration) time.Duration {
	return backoff.Delay(backoffMin, most, max(failures-1, 0))
}

// pacer decides when a node may call the model.
type pacer struct {
	perMinute, concurrency int

	ends   []time.Time // of the calls of the last minute, oldest first
	streak int         // calls in a row that produced nothing
	pauses int         // pauses since the last usable reply
	until  time.Time   // end of the current pause
}

// allows reports whether a job may start beside those running. A call counts against the rate from
// the start of its job until a minute after its end, so no minute sees more than perMinute.
func (p *pacer) allows(now time.Time, running int) bool {
	for len(p.ends) > 0 && now.Sub(p.ends[0]) >= time.Minute {
		p.ends = p.ends[1:]
	}
	if p.pauses > 0 && running > 0 {
		return false // a single call probes a failing provider
	}
	return running < p.concurrency && running+len(p.ends) < p.perMinute && !now.Before(p.until)
}

// record counts a call that has ended.
func (p *pacer) record(now time.Time, o outcome, retryAfter time.Duration) {
	p.ends = append(p.ends, now)
	switch o {
	case stored:
		p.streak, p.pauses = 0, 0
		return
	case discarded:
		return
	}
	if p.streak++; o != providerError && p.streak < streakMax {
		return
	}
	if !now.Before(p.until) { // calls that fail together count once
		p.pauses++
	}
	if until := now.Add(max(waitAfter(p.pauses, backoffMax), min(retryAfter, retryAfterMax))); until.After(p.until) {
		p.until = until
	}
}
