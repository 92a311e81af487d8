package script

import (
	"bytes"
	_ "embed"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

//go:embed server.js
var serverJS []byte

// Install returns a directory with the JavaScript of the test's package, server.js, and the
// packages of package-lock.json. It is kept until the lock file changes or make clean removes it.
func Install(t testing.TB) string {
	t.Helper()
	suite.Need(t, suite.SDK)
	checkNode(t)
	dir, err := buildDir()
	must(t, err)
	lock, err := os.ReadFile("package-lock.json")
	must(t, err)
	others := otherPackages(t)
	want := append(lock, strings.Join(others, "\n")...)
	want = append(want, os.Getenv(latestVariable)...)
	installed := filepath.Join(dir, "installed.json") // written last
	have, _ := os.ReadFile(installed)
	for _, pattern := range []string{"*.js", "*.ts", "*.json", "*/*.js"} {
		names, err := filepath.Glob(pattern)
		must(t, err)
		for _, name := range names {
			b, err := os.ReadFile(name)
			must(t, err)
			must(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, name)), 0o755))
			must(t, os.WriteFile(filepath.Join(dir, name), b, 0o644))
		}
	}
	must(t, os.WriteFile(filepath.Join(dir, "server.js"), serverJS, 0o644))
	if !bytes.Equal(have, want) {
		must(t, os.RemoveAll(installed)) // a failure may leave a mix of versions
		run(t, dir, "npm", "ci", "--ignore-scripts", "--no-audit", "--no-fund")
		if len(others) > 0 {
			flags := []string{"install", "--no-save", "--ignore-scripts", "--no-audit", "--no-fund"}
			run(t, dir, "npm", append(flags, others...)...)
		}
		must(t, os.WriteFile(installed, want, 0o644))
	}
	return dir
}

// checkNode fails the test unless npm and Node.js 26 or later are installed.
func checkNode(t testing.TB) {
	t.Helper()
	for _, program := range []string{"node", "npm"} {
		if _, err := exec.LookPath(program); err != nil {
			t.Fatalf("the test needs Node.js 26 or later, with npm: %v", err)
		}
	}
	out, err := exec.Command("node", "--version").Output() // v26.15.1
	must(t, err)
	major, _, _ := strings.Cut(strings.TrimPrefix(string(out), "v"), ".")
	if version, err := strconv.Atoi(major); err != nil || version < 26 {
		t.Fatalf("the test needs Node.js 26 or later; this is %s", out)
	}
}

func run(t testing.TB, dir, program string, args ...string) {
	t.Helper()
	cmd := exec.Command(program, args...)
	cmd.Dir = dir
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s %s: %v\n%s", program, strings.Join(args, " "), err, out)
	}
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
