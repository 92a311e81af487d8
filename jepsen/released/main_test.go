package released

import (
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/proc"

	"github.com/stretchr/testify/require"
)

// accept is how a deliberate change of windows gets into the expectations:
// go test ./jepsen/released -accept "tool results stay with their calls".
var accept = flag.String("accept", "",
	"expect windows as they are now, and note this `reason` beside each")

var builtDir string

var build = sync.OnceValues(func() (string, error) { return proc.Binary(builtDir) })

func TestMain(m *testing.M) {
	flag.Parse()
	var err error
	if builtDir, err = os.MkdirTemp("", "fastpaca-bin"); err != nil {
		panic(err)
	}
	code := m.Run()
	_ = os.RemoveAll(builtDir)
	os.Exit(code)
}

// eachRelease runs test for each release that has recorded a file. A file that is missing fails the
// test, and so does one that recordedBy does not expect.
func eachRelease(t *testing.T, file string, test func(t *testing.T, dir string)) {
	var want []string
	for _, number := range recordedBy(file) {
		want = append(want, filepath.Join("testdata", strconv.Itoa(number), file))
	}
	found, err := filepath.Glob(filepath.Join("testdata", "*", file))
	require.NoError(t, err)
	require.ElementsMatch(t, want, found)
	t.Logf("%d releases have %s", len(want), file)
	for _, file := range want {
		dir := filepath.Dir(file)
		t.Run(filepath.Base(dir), func(t *testing.T) { test(t, dir) })
	}
}

// recordedBy returns the numbers of the directories in testdata that must have a file.
func recordedBy(file string) (numbers []int) {
	first := 1
	switch file {
	case "postgres.archive.zst", "s3.archive.zst": // only releases that changed an archive's format
		return []int{1, 3, 10}
	case "backup.tar.zst":
		first = 6
	case "api.json": // only the previous release's programs are pinned
		return []int{len(Releases)}
	}
	for number := first; number <= len(Recorded()); number++ {
		numbers = append(numbers, number)
	}
	return numbers
}

// start runs today's server on a data directory until the test ends.
func start(t *testing.T, dir string, settings ...string) *Server {
	t.Helper()
	bin, err := build()
	require.NoError(t, err)
	s, err := Start(bin, dir, settings...)
	return started(t, s, err, dir)
}

// started ends s with the test, and shows the log of the server on dir if the test fails.
func started(t *testing.T, s *Server, err error, dir string) *Server {
	t.Helper()
	t.Cleanup(func() {
		if log, err := os.ReadFile(dir + ".log"); err == nil && t.Failed() {
			t.Logf("server log, last part:\n%s", log[max(0, len(log)-4000):])
		}
	})
	require.NoError(t, err)
	t.Cleanup(s.Kill)
	return s
}

// replay sends the exchanges again and wants the recorded answers. With -accept it changes those
// that differ in windows or scores, and those that differ in settings if acceptsSettings.
func replay(t *testing.T, s *Server, recorded []Exchange, volatile Volatile, acceptsSettings bool) {
	for i, e := range recorded {
		t.Run(e.Name, func(t *testing.T) {
			now, err := s.Do(e)
			require.NoError(t, err)
			accepted := 0
			for _, d := range e.Changed(now, volatile) {
				if *accept != "" && (e.AboutWindow(d) || isScore(d) || acceptsSettings && isSetting(d)) {
					accepted++
					continue
				}
				t.Errorf("%s %s: %s", e.Method, e.Path, d)
			}
			if accepted > 0 && !t.Failed() {
				recorded[i].Status, recorded[i].Answer, recorded[i].Reason = now.Status, now.Answer, *accept
			}
		})
	}
}

func isScore(d Difference) bool {
	return strings.HasPrefix(d.Path, ".hits[") && strings.HasSuffix(d.Path, ".score")
}

// isSetting reports whether d is in what a change of the defaults changes for a new context.
func isSetting(d Difference) bool {
	return strings.HasSuffix(d.Path, ".token_budget") || strings.Contains(d.Path, ".policy.") || d.Path == ".tally"
}

// table replays a file of exchanges on one server.
func table(t *testing.T, s *Server, file string) {
	sessions, err := Load(file)
	require.NoError(t, err)
	require.NotEmpty(t, sessions[0].Exchanges)
	replay(t, s, sessions[0].Exchanges, Errors, false)
	if *accept != "" {
		require.NoError(t, Save(file, sessions))
	}
}

func decode[T any](t *testing.T, text []byte) (v T) {
	t.Helper()
	require.NoError(t, json.Unmarshal(text, &v), "%s", text)
	return v
}
