package suite

import "testing"

// Sequential declares a long test that makes one call at a time. The race detector would find
// nothing in it and take ten times as long, so it runs only without. If it also calls Need, its
// name must end in "Sweep": `make race` runs those without the detector.
func Sequential(t testing.TB) {
	t.Helper()
	if Race {
		t.Skip(SkipPrefix + "test: it is sequential")
	}
}

// Heavy declares a test that misses its deadlines under the race detector on two cores, such as one
// with five nodes in a process. Smaller tests must cover its concurrency. Its name must end in
// "Heavy": `make race` runs it without the detector.
func Heavy(t testing.TB) {
	t.Helper()
	if Race {
		t.Skip(SkipPrefix + "sweeps: it is too heavy for the race detector")
	}
}

// Size returns full, or underRace in a build with the race detector. A concurrent test that is too
// slow there runs at a smaller size instead of not at all.
func Size(full, underRace int) int {
	if Race {
		return underRace
	}
	return full
}
