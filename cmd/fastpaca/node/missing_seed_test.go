package node

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOnlyAChosenSizeNeedsASeed(t *testing.T) {
	f := func(flags map[string]string, warns bool) {
		t.Helper()
		s, _, err := load(flags, func(string) (string, bool) { return "", false })
		require.NoError(t, err)
		require.Equal(t, warns, s.lacksSeed(), flags)
	}
	f(nil, false)
	f(map[string]string{"cluster-seed": ""}, false)
	f(map[string]string{"cluster-size": "1"}, false)
	f(map[string]string{"cluster-size": "3", "cluster-seed": "127.0.0.1:4000"}, false)
	f(map[string]string{"cluster-size": "3"}, true)
	f(map[string]string{"cluster-size": "2", "cluster-seed": " "}, true)
}
