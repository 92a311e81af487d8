// Package backoff computes the waits between the attempts of a retry loop. It reads no clock and no
// random source, so that callers can pass in their own.
package backoff

import "time"

// Delay returns the wait after a number of earlier waits. The first one is first, and each further
// one is twice as long, up to most.
func Delay(first, most time.Duration, earlier int) time.Duration {
	// Comparing before the shift avoids an overflow, however long a failure lasts.
	if first > most>>earlier {
		return most
	}
	return first << earlier
}

// Jitter returns a wait between half of d and d, so that callers who have failed together do not
// return together. random is at least 0 and less than 1.
func Jitter(d time.Duration, random float64) time.Duration {
	return d/2 + time.Duration(random*float64(d/2))
}
