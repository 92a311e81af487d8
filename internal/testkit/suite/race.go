package suite

import "testing"

// Sequential declares a long test that makes one call at a time. The race detector would find
// nothing in it and take ten times as long, so it runs only without.
func Sequential(t testing.TB) {
	t.Helper()
	if Race {
		t.Skip(SkipPrefix + "test-full: it is sequential")
	}
}
