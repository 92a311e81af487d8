package browser

import (
	"os/exec"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/e2e/script"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

// TestConsoleTypes has TypeScript check the console's modules by the types in their comments.
func TestConsoleTypes(t *testing.T) {
	suite.Need(t, suite.Browser)
	dir := script.Install(t)
	out, err := exec.Command("node", dir+"/node_modules/typescript/bin/tsc", "-p", "../../httpd/console/jsconfig.json").CombinedOutput()
	require.NoError(t, err, "%s", out)
}
