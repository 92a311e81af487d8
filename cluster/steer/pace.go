package steer

import "time"

// Pace is how fast decisions are carried out. Tests go faster.
type Pace struct {
	// Lead is the period of Leads.Tick, Readiness.Tick, Health.Assess and the probes.
	Lead time.Duration
	// Coordinate is the period of the Coordinator.
	Coordinate time.Duration
	// Spread is how often leaderships are evened out, and SpreadMost how many at a time: each
	// holds up the writes of its group for some milliseconds.
	Spread     time.Duration
	SpreadMost int
	// SpreadAfter is how long a fit leader stays at least, until a wave of elections has passed.
	SpreadAfter time.Duration
	// SettleIn is how long a node that has started hears of the others before it coordinates.
	SettleIn time.Duration
	// ForgetAfter is how long the map must have left this node out of a group before its replica
	// is dropped. Messages from the time before are gone by then.
	ForgetAfter time.Duration
}

// DefaultPace returns the server's pace.
func DefaultPace() Pace {
	return Pace{
		Lead: 200 * time.Millisecond, Coordinate: time.Second, Spread: 500 * time.Millisecond, SpreadMost: 4,
		SpreadAfter: 4 * time.Second, SettleIn: 3 * time.Second, ForgetAfter: 5 * time.Second,
	}
}
