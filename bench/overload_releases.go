package main

import (
	"cmp"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const callersDir = "bench/callers"

// pairing is the client of one release with the server of one.
type pairing struct {
	name            string
	callers, server string // programs
}

// pairings returns this release. With -previous, the previous one follows, and then its client with
// this server.
func (b *bench) pairings() ([]pairing, error) {
	ours, err := b.buildCallers(".")
	if err != nil {
		return nil, err
	}
	all := []pairing{{"this release", ours, b.bin}}
	if b.opt.previous == "" {
		return all, nil
	}
	server, err := filepath.Abs(b.opt.previous)
	if err != nil {
		return nil, err
	}
	source, err := b.exportClientOf(server)
	if err != nil {
		return nil, err
	}
	theirs, err := b.buildCallers(source)
	if err != nil {
		return nil, err
	}
	return append(all, pairing{"previous release", theirs, server}, pairing{"previous client, this server", theirs, b.bin}), nil
}

// exportClientOf returns a module with today's callers, and the client from a server's commit.
func (b *bench) exportClientOf(server string) (dir string, _ error) {
	dir, err := b.exportSourcesOf(server, "go.mod", "go.sum", "client", "internal")
	if err != nil {
		return "", err
	}
	return dir, os.CopyFS(filepath.Join(dir, callersDir), os.DirFS(callersDir))
}

// exportSourcesOf returns a directory with some paths from a server's commit.
func (b *bench) exportSourcesOf(server string, paths ...string) (dir string, _ error) {
	// The version ends in a commit, as in "fastpaca v0.9.0-dev+ae2b174c", or is a tag.
	version := output(server, "version")
	revision := cmp.Or(b.opt.commit, version[strings.LastIndexAny(version, " +")+1:])
	dir, archive := b.path("previous"), b.path("previous.tar")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	if err := b.runTool("git", append([]string{"archive", "-o", archive, revision}, paths...)...); err != nil {
		return "", fmt.Errorf("-previous needs a binary whose commit is in this repository, or -previous-commit: %w", err)
	}
	return dir, b.runTool("tar", "-xf", archive, "-C", dir)
}

func (b *bench) buildCallers(module string) (string, error) {
	program, err := filepath.Abs(b.path("callers"))
	if err != nil {
		return "", err
	}
	return program, b.runTool("go", "build", "-C", module, "-trimpath", "-o", program, "./"+callersDir+"/cmd")
}

func (b *bench) runTool(name string, args ...string) error {
	cmd := exec.CommandContext(b.ctx, name, args...)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%s: %w\n%s", cmd, err, out)
	}
	return nil
}
