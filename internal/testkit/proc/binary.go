package proc

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
)

// Binary returns the path of the server under test: FASTPACA_BIN, or one that it builds into dir.
func Binary(dir string) (string, error) {
	if path := os.Getenv("FASTPACA_BIN"); path != "" {
		return path, nil
	}
	path := filepath.Join(dir, "fastpaca")
	build := exec.Command("go", "build", "-o", path, "github.com/fastpaca/context-store/cmd/fastpaca")
	if out, err := build.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build: %w\n%s", err, out)
	}
	return path, nil
}
