// Package testos wraps the Linux-only system calls of test helpers and benchmarks, so that they
// compile on other systems.
package testos

import "testing"

// NeedLinux skips the test on other systems.
func NeedLinux(t testing.TB) {
	t.Helper()
	if !IsLinux {
		t.Skip("needs Linux")
	}
}
