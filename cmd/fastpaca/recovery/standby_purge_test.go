package recovery_test

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
)

func TestPurgeInStandbyAsksForItsRepetition(t *testing.T) {
	t.Setenv("FASTPACA_API_KEY", testnode.AdminKey)
	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
		g := testnode.New(t, network, 1, map[string]string{"FASTPACA_STANDBY": "true"}).Rig
		t.Setenv("FASTPACA_ADDR", g.URL)
		require.Contains(t, fastpaca(t, 0, "purge", "--metadata", "user=u7"), "repeat this purge")
		fastpaca(t, 0, "promote")
		require.NotContains(t, fastpaca(t, 0, "purge", "--metadata", "user=u7"), "standby")
	})
}
