package node

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/state"
)

func TestPartsVariable(t *testing.T) {
	parse := func(value string) (settings, error) {
		s, _, err := load(nil, func(name string) (string, bool) { return value, name == partsVariable })
		return s, err
	}
	for value, want := range map[string]state.PartOptions{
		"":          {},
		"10,4":      {From: 10, RunPlaces: 4},
		"1,1,audit": {From: 1, RunPlaces: 1, Audit: true},
	} {
		s, err := parse(value)
		require.NoError(t, err)
		require.Equal(t, want, s.parts)
	}
	for _, value := range []string{"10", "0,4", "10,3", "10,512", "10,4,x"} {
		_, err := parse(value)
		require.ErrorContains(t, err, partsVariable, value)
	}
}
