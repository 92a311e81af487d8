package pipe

import (
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestIs(t *testing.T) {
	t.Chdir(t.TempDir())
	require.NoError(t, syscall.Mkfifo("pipe", 0o600))
	require.NoError(t, os.Symlink("pipe", "link"))
	require.NoError(t, os.WriteFile("file", nil, 0o600))
	require.True(t, Is("pipe"))
	require.True(t, Is("link"))
	for _, path := range []string{"file", "missing", "", ".", os.DevNull} {
		require.False(t, Is(path), path)
	}
}
