package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// bareClone makes a bare repository whose branch main has the present files, committed or not.
func bareClone(t *testing.T) string {
	t.Helper()
	root, err := filepath.Abs("..")
	require.NoError(t, err)
	bare := filepath.Join(t.TempDir(), "context-store.git")
	index := filepath.Join(t.TempDir(), "index")
	git := func(args ...string) string {
		t.Helper()
		cmd := exec.Command("git", args...)
		cmd.Dir = root
		cmd.Env = append(os.Environ(), "GIT_INDEX_FILE="+index,
			"GIT_AUTHOR_NAME=test", "GIT_AUTHOR_EMAIL=test@localhost", "GIT_COMMITTER_NAME=test", "GIT_COMMITTER_EMAIL=test@localhost")
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "git %s\n%s", strings.Join(args, " "), out)
		return strings.TrimSpace(string(out))
	}
	git("clone", "--quiet", "--bare", root, bare)
	there := []string{"--git-dir=" + bare, "--work-tree=" + root}
	git(append(there, "add", "--all")...)
	tree := git(append(there, "write-tree")...)
	git(append(there, "update-ref", "refs/heads/main", git(append(there, "commit-tree", "-m", "As it is now", tree)...))...)
	return bare
}

// goEnv returns a setting of the Go command, as the environment and `go env -w` have it.
func goEnv(t *testing.T, name string) string {
	t.Helper()
	out, err := exec.Command("go", "env", name).Output()
	require.NoError(t, err)
	return strings.TrimSpace(string(out))
}

// TestGoInstall installs the server as a user without a checkout does, and has a conversation with
// it. Git takes a local repository for the one at GitHub.
func TestGoInstall(t *testing.T) {
	suite.Need(t, suite.Packages)
	home := t.TempDir()
	config := filepath.Join(home, "gitconfig")
	require.NoError(t, os.WriteFile(config, []byte("[url \""+bareClone(t)+"\"]\n\tinsteadOf = https://"+modulePath+"\n"), 0o644))
	// The machine's module cache is the first proxy, for the dependencies. This module is private.
	cached := "file://" + filepath.Join(goEnv(t, "GOMODCACHE"), "cache", "download")
	// No cache has this module's packages under a version, and they compile faster unoptimized.
	quick := "-gcflags=" + modulePath + "/...=-N -l -dwarf=false"
	cmd := exec.Command("go", "install", quick, "-ldflags=-s -w", modulePath+"/cmd/fastpaca@main")
	cmd.Dir = home
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+config, "GOPRIVATE="+modulePath, "GOPROXY="+cached+","+goEnv(t, "GOPROXY"),
		"GOMODCACHE="+filepath.Join(home, "mod"), "GOBIN="+filepath.Join(home, "bin"),
		// Files that can be removed after the test, and packages as `make build` has left them in
		// the build cache.
		"GOFLAGS=-modcacherw -trimpath", "CGO_ENABLED=0")
	out, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", out)

	bin := filepath.Join(home, "bin", "fastpaca")
	version, err := exec.Command(bin, "version").Output()
	require.NoError(t, err)
	require.Regexp(t, `^fastpaca v\d+\.\d+\.\d+-(dev\+|\S*\d{14}-)[0-9a-f]{12}\n$`, string(version))

	addr, err := proc.FreeAddr()
	require.NoError(t, err)
	server := startServer(t, proc.Spec{Addr: addr, Args: []string{bin, "server", "--listen", addr.String(), "--raft-data-dir", filepath.Join(home, "data")}})
	converse(t, server)
	require.NoError(t, server.Terminate(30*time.Second))
}
