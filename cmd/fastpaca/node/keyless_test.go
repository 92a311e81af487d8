package node

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/ops"
)

var neighbor = netip.MustParseAddr("192.168.1.6")

func ignoreLog(ops.Level, string, string, ...any) {}

func TestSettingsDecideWhetherANetworkIsServed(t *testing.T) {
	f := func(served, warned bool, args ...string) {
		t.Helper()
		cfg, _, err := loadWith(args, nil)
		require.NoError(t, err)
		require.Equal(t, served, newKeyless(&cfg, &found.Identity{}).AdmitsClient(neighbor), args)
		logged := false
		warnOpen(&cfg, func(ops.Level, string, string, ...any) { logged = true })
		require.Equal(t, warned, logged, args)
	}
	f(false, false)
	f(false, false, "--port", "4001", "--node-name", "n1")
	f(false, false, "--listen", "localhost:4000")
	f(false, false, "--listen", "[::1]:4000", "--cluster-seed", "[::1]:4001")
	f(true, true, "--listen", ":4000")
	f(true, true, "--cluster-seed", "fastpaca.internal:4000")
	f(true, true, "--advertise", "10.0.0.1:4000")
	f(true, true, "--open-to", "192.168.1.0/24")
	f(false, true, "--open-to", "203.0.113.0/24")
	f(true, true, "--open-to", "203.0.113.0/24", "--listen", ":4000")
}

func TestProviderKeyIsNotOfferedToANetwork(t *testing.T) {
	const baseURL = "http://127.0.0.1:8000"
	for _, provider := range [][]string{
		{"--openai-base-url", baseURL, "--openai-api-key", "sk-1"},
		{"--anthropic-base-url", baseURL, "--anthropic-api-key", "sk-1"},
		{"--openai-base-url", baseURL, "--openai-headers", `{"api-key":"sk-1"}`},
	} {
		start := func(args ...string) (*access.Keyless, error) {
			cfg, _, err := loadWith(slices.Concat(provider, args), nil)
			return newKeyless(&cfg, &found.Identity{}), err
		}
		_, err := start("--listen", ":4000")
		require.Regexp(t, "FASTPACA_API_KEY.*provider's key.*FASTPACA_OPEN_TO", err)
		_, err = start("--listen", ":4000", "--api-key", "key")
		require.NoError(t, err)

		for _, args := range [][]string{nil, {"--listen", "127.0.0.1:4000"}, {"--listen", ":4000", "--open-to", "10.0.0.0/8"}} {
			keyless, err := start(args...)
			require.NoError(t, err, args)
			require.False(t, keyless.AdmitsClient(neighbor) || keyless.AdmitsProxied(neighbor) || keyless.AdmitsNode(neighbor), args)
		}
	}
	_, _, err := loadWith([]string{"--listen", ":4000", "--openai-base-url", baseURL}, nil)
	require.NoError(t, err, "a local model has no key")
}

func TestStoreThatHadAKeyStaysClosed(t *testing.T) {
	path := t.TempDir()
	start := func(args ...string) (*access.Keyless, error) {
		cfg, _, err := loadWith(append(args, "--raft-data-dir", path), nil)
		require.NoError(t, err)
		dir, err := openDirectory(&cfg, ignoreLog)
		if err != nil {
			return nil, err
		}
		if dir.Identity.ClusterID == "" {
			self := found.Seen{Name: dir.Identity.Name, Incarnation: dir.Identity.Incarnation, Address: "127.0.0.1:4000"}
			genesis, err := found.NewGenesis("cluster", []found.Seen{self})
			require.NoError(t, err)
			require.NoError(t, dir.Enter(1, false, genesis))
		}
		return newKeyless(&cfg, &dir.Identity), dir.Close()
	}
	_, err := start("--listen", ":4000", "--api-key", "key")
	require.NoError(t, err)

	_, err = start("--listen", ":4000")
	require.Regexp(t, "FASTPACA_API_KEY.*has had one.*FASTPACA_OPEN_TO", err)
	keyless, err := start()
	require.NoError(t, err)
	require.False(t, keyless.AdmitsProxied(neighbor))
	keyless, err = start("--listen", ":4000", "--open-to", neighbor.String())
	require.NoError(t, err)
	require.True(t, keyless.AdmitsClient(neighbor))
	require.False(t, keyless.AdmitsClient(neighbor.Next()))
}

func TestMissingSeedLeavesNoDirectory(t *testing.T) {
	path := filepath.Join(t.TempDir(), "data")
	cfg, _, err := loadWith([]string{"--cluster-size", "3", "--raft-data-dir", path}, nil)
	require.NoError(t, err)
	_, err = openDirectory(&cfg, ignoreLog)
	require.ErrorContains(t, err, "FASTPACA_CLUSTER_SEED is empty")
	_, err = os.Stat(path)
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestNameOrAddressMakesANewNodeWaitForItsCluster(t *testing.T) {
	f := func(waits bool, args ...string) {
		t.Helper()
		cfg, _, err := loadWith(args, nil)
		require.NoError(t, err)
		require.Equal(t, waits, cfg.expectsPeers, args)
	}
	f(false, "--listen", ":4000", "--api-key", "key")
	f(true, "--node-name", "n1")
	f(true, "--advertise", "10.0.0.1:4000")
	f(true, "--cluster-secret", "secret")
}

// placed is a membership with a fixed map.
type placed struct{ placement *place.Map }

func (p placed) Map() *place.Map     { return p.placement }
func (placed) Ready() (bool, string) { return true, "" }

func TestMachinesOfTheClusterAreAdmitted(t *testing.T) {
	first, second := netip.MustParseAddr("203.0.113.1"), netip.MustParseAddr("203.0.113.2")
	names := map[string][]netip.Addr{"a.example.com": {first}, "b.example.com": {second}}
	lookup := func(_ context.Context, _, host string) ([]netip.Addr, error) {
		if names[host] == nil {
			return nil, errors.New("DNS is down")
		}
		return names[host], nil
	}
	keyless := &access.Keyless{}
	m := &machines{keyless: keyless, node: placed{}, lookup: lookup}
	m.update(t.Context())
	require.False(t, keyless.AdmitsClient(neighbor), "it is alone")

	genesis, err := found.NewGenesis("cluster", []found.Seen{
		{Name: "a", Incarnation: "1", Address: "a.example.com:4000"}, {Name: "b", Incarnation: "2", Address: "b.example.com:4000"},
	})
	require.NoError(t, err)
	m.node = placed{genesis.Map()}
	m.update(t.Context())
	require.True(t, keyless.AdmitsNode(first) && keyless.AdmitsNode(second) && keyless.AdmitsClient(neighbor))

	names = map[string][]netip.Addr{"b.example.com": {second.Next()}}
	m.update(t.Context())
	require.True(t, keyless.AdmitsNode(first), "its name does not resolve")
	require.False(t, keyless.AdmitsNode(second), "the member has moved")
}
