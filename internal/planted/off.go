//go:build !planted

package planted

// On says whether b is planted: never, in this build.
func On(b Bug) bool { return false }

// InApply does nothing in this build.
func InApply([]byte) {}
