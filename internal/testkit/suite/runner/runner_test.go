package main

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"

	"github.com/stretchr/testify/require"
)

const sample = "internal/testkit/suite/runner/testdata/sample"

// runSample returns the log of a real `go test` of the sample package.
func runSample(t *testing.T, all string) string { return goTest(t, all, "./"+sample) }

// goTest returns the log of `go test` in the root of the module.
func goTest(t *testing.T, all string, args ...string) string {
	cmd := exec.Command("go", append([]string{"test", "-json", "-vet=off"}, args...)...)
	cmd.Dir = "../../../.."
	cmd.Env = append(os.Environ(), suite.Variable+"="+all)
	events, err := cmd.Output()
	require.NoError(t, err)
	log := filepath.Join(t.TempDir(), "log.jsonl")
	require.NoError(t, os.WriteFile(log, events, 0o644))
	return log
}

func TestFailuresAreShown(t *testing.T) {
	log := filepath.Join(t.TempDir(), "step.log")
	text := "a.go:1: unused\nmake: *** [Makefile:1: check] Error 1\n" +
		"PASS quiet\nDONE 1 tests in 1s\n" +
		"FAIL wal\n\n=== Failed\n=== FAIL: wal TestLong (1s)\nfirst\n" + strings.Repeat("noise\n", 1000) + "last\n" +
		"=== FAIL: wal TestShort (1s)\nwhy\nDONE 2 tests, 2 failures in 2s\nmake: *** [Makefile:2: race] Error 1\n" +
		strings.Repeat("PASS quiet\n", 100) + "DONE 100 tests in 1s\n"
	require.NoError(t, os.WriteFile(log, []byte(text), 0o644))
	out, err := exec.Command("../../../../.ci/failures", log).Output()
	require.NoError(t, err)
	require.Regexp(t, `(?s)unused.*TestLong.*first.*lines left out.*last.*TestShort.*why`, string(out))
	require.NotContains(t, string(out), "quiet")
	require.Less(t, bytes.Count(out, []byte("\n")), 80)
}

func TestSkippedTestsMustRunLaterOrBeListed(t *testing.T) {
	var logs []string
	check := func(list string) error { return checkSkips(logs, list, new(bytes.Buffer)) }
	require.ErrorContains(t, check(""), "empty")
	logs = append(logs, runSample(t, ""))
	require.Regexp(t, `TestSkips/case .*no such device`, check("").Error())

	listed := "# comment\n" + sample + " TestSkips/* needs a device\n"
	require.ErrorContains(t, check(listed), "TestMarked")
	logs = append(logs, runSample(t, "1"), logs[0])
	require.NoError(t, check(listed))
	require.ErrorContains(t, check(""), "TestSkips/case")
	require.ErrorContains(t, check("wal TestSkips/* another package"), "TestSkips/case")
	require.ErrorContains(t, check(sample+" TestSkips/*"), "line 1: want a package, a test and a reason")
}
