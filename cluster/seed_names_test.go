package cluster

import (
	"context"
	"crypto/tls"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestTLSLearnsTheNamesOfSeeds(t *testing.T) {
	pods := []string{"10.0.0.1", "10.0.0.2"}
	var names []string
	opt := Options{
		Resolve: func(context.Context, string) ([]string, error) { return pods, nil },
		TLS: func(_ string, seeds ...string) *tls.Config {
			names = seeds
			return nil
		},
	}
	configure := opt.peerTLS()
	f := func(host string, want ...string) {
		t.Helper()
		resolveSeeds(t.Context(), []string{"peers:4000", "10.0.0.9:4000"}, opt.Resolve)
		configure(host)
		require.Equal(t, want, names)
	}
	f("10.0.0.2", "peers")
	f("10.0.0.9")
	pods = pods[:1]
	f("10.0.0.2")
}
