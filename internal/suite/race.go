package suite

import "testing"

// Sequential declares a long test that makes one call at a time. The race detector would find
// nothing in it and take ten times as long, so it runs only without. If it is too long for
// `make test`, it also calls Sweep.
func Sequential(t testing.TB) {
	t.Helper()
	if Race {
		t.Skip(SkipPrefix + "test: it is sequential")
	}
}

// Sweep declares a test outside `make test` that is also Sequential or has a Size. The race
// detector runs it at most in part, so `make sweeps` runs it without. The Makefile finds such a
// test by this call, which must be in the test function itself.
func Sweep(t testing.TB) {
	t.Helper()
	Need(t, Long)
}

// Size returns full, or underRace in a build with the race detector. A concurrent test that is too
// slow there runs at a smaller size instead of not at all.
func Size(full, underRace int) int {
	if Race {
		return underRace
	}
	return full
}
