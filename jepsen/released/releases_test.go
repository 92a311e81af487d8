package released

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// TestReleases keeps the list, the fixtures and the manual together.
func TestReleases(t *testing.T) {
	dirs, err := filepath.Glob("testdata/[0-9]*")
	require.NoError(t, err)
	require.Len(t, dirs, len(Recorded()))
	readme, err := os.ReadFile("README.md")
	require.NoError(t, err)
	manual, err := os.ReadFile("../../docs/developing.md")
	require.NoError(t, err)
	changelog, err := os.ReadFile("../../CHANGELOG.md")
	require.NoError(t, err)
	rules := -1
	for i, r := range Recorded() {
		require.Contains(t, string(readme), fmt.Sprintf("| `testdata/%d` | `%s` |", i+1, r.Commit))
		if int(r.Rules) > rules {
			rules = int(r.Rules)
			name := r.Commit // unless the changelog gives it a number
			listed := r.Commit
			if r == Own {
				listed = "the newest"
			}
			if number := regexp.MustCompile(`\| ([0-9.]+) \| ` + listed).FindSubmatch(changelog); number != nil {
				name = string(number[1])
			}
			// The row of the newest version also names its constant, and any row may name a test.
			row := fmt.Sprintf(`\| state machine \| %d\b[^|]*\| .shard/state. \| %s\b`, rules, name)
			require.Regexp(t, row, string(manual))
		}
	}
}
