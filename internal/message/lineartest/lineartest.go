// Package lineartest finds quadratic work without a clock. It runs a case at two sizes in a copy of
// the test binary that has coverage counters, and compares how often each block of code ran.
package lineartest

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	// From the small size to the large one, linear work grows 4 times and quadratic work 16.
	small, large = 100, 400
	growthMax    = 8
	// countMin excludes blocks that ran too rarely to be quadratic, and only began to run between
	// the two sizes.
	countMin = large * large / 10

	// caseVariable tells the copy of the binary its size and case.
	caseVariable = "FASTPACA_TEST_LINEAR"
)

// Check fails if the work of a case grows much faster than its size n. It counts the code of the
// packages, which are paths as the go command accepts them. t must be a top-level test.
func Check(t *testing.T, cases map[string]func(n int), packages ...string) {
	CheckExcept(t, cases, "", packages...)
}

// CheckExcept is Check without the code of one file, which is named by the end of its path.
func CheckExcept(t *testing.T, cases map[string]func(n int), file string, packages ...string) {
	if size, name, isCopy := strings.Cut(os.Getenv(caseVariable), " "); isCopy {
		n, err := strconv.Atoi(size)
		require.NoError(t, err)
		cases[name](n)
		return
	}
	for _, path := range packages {
		// The go command only warns of a package that has moved, and then counts nothing.
		require.DirExists(t, strings.TrimSuffix(path, "/..."))
	}
	dir := t.TempDir()
	binary, profile := filepath.Join(dir, "counted.test"), filepath.Join(dir, "profile")
	// The build takes longer than the cases, so the package under test is not optimized. That
	// changes no count.
	build := exec.Command("go", "test", "-c", "-trimpath", "-vet=off", "-ldflags=-s -w", "-o", binary,
		"-gcflags=-N -l -dwarf=false", "-covermode=count", "-coverpkg="+strings.Join(packages, ","))
	run(t, build, "CGO_ENABLED=0")

	count := func(name string, n int) map[string]int {
		test := exec.Command(binary, "-test.run=^"+t.Name()+"$", "-test.coverprofile="+profile)
		run(t, test, fmt.Sprintf("%s=%d %s", caseVariable, n, name))
		return readProfile(t, profile)
	}
	for name := range cases {
		before := count(name, small)
		doubled := sync.OnceValue(func() map[string]int { return count(name, 2*large) })
		worst, most := "", countMin
		for block, after := range count(name, large) {
			if file != "" && strings.Contains(block, file+":") {
				continue
			}
			// Bounded work may begin between the two sizes, as in a window that is first cut there.
			// At twice the size it has grown less than linear work does.
			if after > most && after > growthMax*before[block] && doubled()[block] >= 2*after {
				worst, most = block, after
			}
		}
		if worst != "" {
			t.Errorf("%s: %s ran %d times at size %d, and %d times at size %d", name, worst, before[worst], small, most, large)
		}
	}
}

func run(t *testing.T, cmd *exec.Cmd, variable string) {
	cmd.Env = append(os.Environ(), variable)
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s: %s", variable, out)
}

// readProfile returns the counts of a coverage profile, whose lines are "BLOCK STATEMENTS COUNT".
func readProfile(t *testing.T, path string) map[string]int {
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	counts := map[string]int{}
	for line := range strings.Lines(string(text)) {
		if fields := strings.Fields(line); len(fields) == 3 {
			counts[fields[0]], err = strconv.Atoi(fields[2])
			require.NoError(t, err)
		}
	}
	require.NotEmpty(t, counts)
	return counts
}

// Expand repeats each «piece» of a template n times, with commas between. In a piece, # counts up
// from 0, and ^ counts down to 0.
func Expand(template string, n int) string {
	var out strings.Builder
	for {
		before, rest, found := strings.Cut(template, "«")
		out.WriteString(before)
		if !found {
			return out.String()
		}
		var piece string
		piece, template, _ = strings.Cut(rest, "»")
		for i := range n {
			if i > 0 {
				out.WriteByte(',')
			}
			numbered := strings.ReplaceAll(piece, "#", strconv.Itoa(i))
			out.WriteString(strings.ReplaceAll(numbered, "^", strconv.Itoa(n-1-i)))
		}
	}
}
