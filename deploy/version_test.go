package deploy

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestPackageVersion(t *testing.T) {
	f := func(described, want string) {
		t.Helper()
		out, err := exec.Command("package/version.sh", described, "20261218051048").CombinedOutput()
		require.NoError(t, err, "%s", out)
		require.Equal(t, want, strings.TrimSpace(string(out)))
	}
	f("v1.2.3", "1.2.3")
	f("1.2.3", "1.2.3")
	f("v1.3.0-rc1", "1.3.0-rc1")
	f("v1.2.3-dirty", "1.2.3+dirty")
	f("v1.2.3-4-gabcdef0", "1.2.3+4.gabcdef0")
	f("v1.2.3-4-gabcdef0-dirty", "1.2.3+4.gabcdef0.dirty")
	f("v1.3.0-rc1-4-gabcdef0", "1.3.0-rc1+4.gabcdef0")
	f("abcdef0", "0.13.0-dev+git20261218051048.abcdef0")
	f("1234567-dirty", "0.13.0-dev+git20261218051048.1234567.dirty")
	f("dev", "0.13.0-dev+git20261218051048.dev")
}
