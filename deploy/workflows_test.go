package deploy

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/suite"

	"github.com/stretchr/testify/require"
)

func workflows(t *testing.T) []string {
	files, err := filepath.Glob("../.github/workflows/*.yml")
	require.NoError(t, err)
	require.NotEmpty(t, files)
	return files
}

func TestWorkflowsPassActionlint(t *testing.T) {
	suite.Untimed(t)
	suite.Need(t, suite.Packages)
	// Without shellcheck and pyflakes, which only some machines have.
	args := []string{"tool", "-modfile=tools/actionlint/go.mod", "actionlint", "-shellcheck=", "-pyflakes="}
	out, err := exec.Command("go", append(args, workflows(t)...)...).CombinedOutput()
	require.NoError(t, err, "%s", out)
}

func TestWorkflowsCallExistingTargets(t *testing.T) {
	makefile := read(t, "../Makefile")
	for _, file := range workflows(t) {
		calls := regexp.MustCompile(`run: make((?: [a-z][a-z0-9-]*)+)`).FindAllStringSubmatch(read(t, file), -1)
		require.NotEmpty(t, calls, file)
		for _, call := range calls {
			for target := range strings.FieldsSeq(call[1]) {
				require.True(t, strings.Contains(makefile, "\n"+target+":"), "%s: no target %s", file, target)
			}
		}
	}
}

// TestCIRunsEverySuite compares .ci/run and the list that `make test` prints with `make test-all`.
func TestCIRunsEverySuite(t *testing.T) {
	makefile := read(t, "../Makefile")
	all := regexp.MustCompile(`(?m)^test-all:([^#\n]*)`).FindStringSubmatch(makefile)[1]
	run := read(t, "../.ci/run")
	steps := strings.Fields(regexp.MustCompile(`for suite in (.*);`).FindStringSubmatch(run)[1])
	for _, m := range regexp.MustCompile(`(?m)^\t?step ([a-z-]+) .*\bmake `).FindAllStringSubmatch(run, -1) {
		steps = append(steps, m[1])
	}
	require.ElementsMatch(t, append(strings.Fields(all), "test-deps", "skips"), steps)

	named := []string{"test"}
	for _, c := range suite.Contents {
		require.True(t, strings.Contains(makefile, "\n"+string(c.Suite)+":"), "no target %s", c.Suite)
		named = append(named, string(c.Suite))
	}
	require.Subset(t, named, strings.Fields(all))
}
