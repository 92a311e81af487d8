package main

import (
	"encoding/json"
	"fmt"
	"go/build"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

var buildConstraint = regexp.MustCompile(`(?m)^//go:build .*$`)

// writeMacOverlay writes outDir/overlay.json, with which go test -overlay builds the packages in
// dirs from the files that macOS gets. It prints the directories whose product code that changes.
func writeMacOverlay(outDir string, dirs []string, out io.Writer) error {
	if err := os.MkdirAll(outDir, 0o750); err != nil {
		return err
	}
	replace := map[string]string{}
	for _, dir := range dirs {
		// Code for Darwin alone does not compile here. FreeBSD gets the same fallbacks without it.
		wanted, err := filesFor("freebsd", dir)
		if err != nil {
			return err
		}
		native, err := filesFor("linux", dir)
		if err != nil {
			return err
		}
		removed, added := without(native, wanted), without(wanted, native)
		for _, path := range removed {
			replace[path] = ""
		}
		for _, path := range added {
			copied := filepath.Join(outDir, fmt.Sprintf("%d.txt", len(replace)))
			if err := copyWithoutConstraint(path, copied); err != nil {
				return err
			}
			replace[path] = copied
		}
		isProduct := func(path string) bool { return !strings.HasSuffix(path, "_test.go") }
		if slices.ContainsFunc(slices.Concat(removed, added), isProduct) {
			fmt.Fprintln(out, dir)
		}
	}
	text, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(outDir, "overlay.json"), text, 0o600)
}

// filesFor returns the paths of the source files and tests in dir that a system builds.
func filesFor(goos, dir string) (paths []string, err error) {
	system := build.Default
	system.GOOS = goos
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	for _, entry := range entries {
		matches, err := system.MatchFile(dir, entry.Name())
		if err != nil {
			return nil, err
		}
		if matches {
			paths = append(paths, filepath.Join(dir, entry.Name()))
		}
	}
	return paths, nil
}

func without(all, some []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(path string) bool { return slices.Contains(some, path) })
}

// copyWithoutConstraint leaves an empty line in its place, so that failures have the right line numbers.
func copyWithoutConstraint(from, to string) error {
	source, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, buildConstraint.ReplaceAll(source, nil), 0o600)
}
