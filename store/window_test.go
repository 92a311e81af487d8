package store

import (
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCutWarningsAreBounded(t *testing.T) {
	var logged warnings
	for n := range 2 * maxWarnings {
		require.Equal(t, n < maxWarnings, logged.add([]byte(strconv.Itoa(n))))
	}
}
