package lint

import (
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// TestBinaryWithoutTestkit: the packages below internal/testkit serve only tests and benchmarks, so the
// binary imports none of them, not even through another package.
func TestBinaryWithoutTestkit(t *testing.T) {
	for _, system := range []string{"linux", "darwin"} {
		list := exec.Command("go", "list", "-deps", module+"/cmd/fastpaca")
		list.Env = append(list.Environ(), "GOOS="+system)
		out, err := list.Output()
		if err != nil {
			t.Fatalf("go list for %s: %v", system, err)
		}
		imported := strings.Fields(string(out))
		if !slices.Contains(imported, module+"/internal/message") {
			t.Fatalf("go list for %s lacks the binary's own packages:\n%s", system, out)
		}
		for _, path := range imported {
			if strings.HasPrefix(path, module+"/internal/testkit/") {
				t.Errorf("the binary for %s imports %s", system, path)
			}
		}
	}
}
