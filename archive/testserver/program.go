package testserver

import (
	"fmt"
	"os/exec"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// Program returns the path of the first of these programs that is on PATH. If there is none, the
// error names the Debian package pkg.
func Program(pkg string, names ...string) (string, error) {
	return installed(names[0], pkg, func() string {
		for _, name := range names {
			if path, err := exec.LookPath(name); err == nil {
				return path
			}
		}
		return ""
	})
}

// installed returns the path that find returns, or an error that says what to install.
func installed(program, pkg string, find func() string) (string, error) {
	if err := checkMarked(program); err != nil {
		return "", err
	}
	if path := find(); path != "" {
		return path, nil
	}
	return "", fmt.Errorf("%s is not installed: run make test-deps, or install the package %s", program, pkg)
}

// checkMarked rejects a test of `make test` that uses an outside program. Such a test would pass
// on a machine that happens to have the program, and fail for a contributor who has only Go.
func checkMarked(program string) error {
	if testing.Testing() && !suite.Enabled() {
		return fmt.Errorf("this test uses %s, so it must call suite.Need first", program)
	}
	return nil
}
