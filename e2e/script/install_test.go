package script

import (
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/suite"
)

// TestInstall installs the npm packages of the tests in sdk. `make precompile` runs it, so that
// those tests find them installed.
func TestInstall(t *testing.T) {
	suite.Need(t, suite.SDK)
	locks, err := filepath.Glob("../*/package-lock.json")
	require.NoError(t, err)
	require.NotEmpty(t, locks)
	for _, lock := range locks {
		dir := filepath.Dir(lock)
		tests, err := filepath.Glob(filepath.Join(dir, "*_test.go"))
		require.NoError(t, err)
		if len(tests) == 0 {
			continue // the TypeScript client itself
		}
		t.Run(filepath.Base(dir), func(t *testing.T) {
			t.Chdir(dir)
			require.DirExists(t, filepath.Join(Install(t), "node_modules"))
		})
	}
}
