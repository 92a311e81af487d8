// Package suite marks tests that need more than Go, or more time than `make test` has.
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

// The suites. Contents describes them.
const (
	Archive  Suite = "test-archive"
	SDK      Suite = "test-sdk"
	Browser  Suite = "test-browser"
	Packages Suite = "test-packages"
	E2E      Suite = "e2e"
	Long     Suite = "race"
	Patient  Suite = "untimed"
	Sim      Suite = "sim"
	Faults   Suite = "jepsen-short"
)

// Contents lists every target that `make test-all` runs in addition to `make test`.
var Contents = []struct {
	Suite Suite
	Text  string
}{
	{Archive, "Postgres, PgBouncer and S3"},
	{SDK, "the TypeScript and Python clients, and their linters"},
	{Browser, "the console and the examples in Chromium"},
	{Packages, "deb, rpm, Helm chart, Dockerfile, Prometheus rules and workflows"},
	{"integration", "test-sdk, test-browser and test-packages at once"},
	{E2E, "upgrades, more faults of real nodes, and the manual's commands"},
	{Long, "all concurrent code under the race detector, with the long tests"},
	{Patient, "long searches and checkers that have no deadline"},
	{Sim, "100 simulated clusters"},
	{Faults, "faults on three real nodes"},
	{"vet-darwin", "a type check for macOS"},
}

// Enabled reports whether the suites run. TestMain uses it to decide whether to start servers.
func Enabled() bool { return os.Getenv(Variable) == "1" }

// RestVariable is 1 in a suite that follows `make test` and would repeat some of its tests.
const RestVariable = "FASTPACA_TEST_REST"

// Basic declares a test of the real binary that `make test` runs in the same way as a later suite
// would, so that the latter can skip it.
func Basic(t testing.TB) {
	t.Helper()
	if os.Getenv(RestVariable) == "1" {
		t.Skip(SkipPrefix + "test")
	}
}

// Untimed declares a long test that passes however slowly it runs: it starts no server and has no
// deadline. CI runs it at the lowest priority, beside tests that mostly wait. The Makefile finds
// such a test by this call, which must be in the test function itself.
func Untimed(t testing.TB) {
	t.Helper()
	Need(t, Patient)
}

// Need skips the test unless the suites are enabled.
func Need(t testing.TB, s Suite) {
	t.Helper()
	if !Enabled() {
		t.Skipf("%s%s, or with %s=1", SkipPrefix, s, Variable)
	}
}
