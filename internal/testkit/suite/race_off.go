//go:build !race

package suite

// Race says whether this build has the race detector.
const Race = false
