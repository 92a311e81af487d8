// Package suite marks tests that need more than Go.
//
// A marked test is skipped unless FASTPACA_TEST_ALL=1 is set, as `make test-all` and the target of
// each suite do. With it, a test that lacks a program fails and names the package to install.
package suite

import (
	"os"
	"testing"
)

// Variable is the environment variable that enables all suites when it is 1.
const Variable = "FASTPACA_TEST_ALL"

// SkipPrefix starts the message of a test that Need skipped. The suite's name follows.
const SkipPrefix = "run by make "

// Suite is a group of tests outside `make test`. Its value is the make target that runs it.
type Suite string

// The suites, which are parts of `make test-e2e`.
const (
	Archive  Suite = "test-archive"
	SDK      Suite = "test-sdk"
	Browser  Suite = "test-browser"
	Packages Suite = "test-packages"
	E2E      Suite = "e2e"
	Faults   Suite = "jepsen-short"
)

// Enabled reports whether the suites run. TestMain uses it to decide whether to start servers.
func Enabled() bool { return os.Getenv(Variable) == "1" }

// Need skips the test unless the suites are enabled.
func Need(t testing.TB, s Suite) {
	t.Helper()
	if !Enabled() {
		t.Skipf("%s%s, or with %s=1", SkipPrefix, s, Variable)
	}
}
