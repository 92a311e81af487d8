package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAnEmptyContextFlagMeansTheWholeStore(t *testing.T) {
	require.False(t, (&restoreFlags{contexts: []string{""}}).namesContexts())
	require.True(t, (&restoreFlags{contexts: []string{"", "a"}}).namesContexts())
	require.True(t, (&restoreFlags{idFiles: []string{""}}).namesContexts())
}
