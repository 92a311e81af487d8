package node

import (
	"bytes"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
	"github.com/stretchr/testify/require"
)

// TestMetricsOfANode: every series is described once, before its first value, and those that docs and dashboards name
// are there.
func TestMetricsOfANode(t *testing.T) {
	suite.AllShards(t)
	dir, err := found.OpenDirectory(t.TempDir(), "n1")
	require.NoError(t, err)
	defer func() { require.NoError(t, dir.Close()) }()
	node, err := cluster.Open(cluster.Options{Dir: dir, Advertise: "127.0.0.1:4000", Shard: shard.Options{SegmentBytes: 4 << 20}})
	require.NoError(t, err)
	defer func() { require.NoError(t, node.Close()) }()
	require.Eventually(t, func() bool { ok, _ := node.Ready(); return ok }, patience, time.Millisecond)

	var out bytes.Buffer
	writeMetrics(&out, true, node, newLagSampler(node), nil, nil)
	described := map[string]bool{}
	sample := regexp.MustCompile(`^([a-z_]+)(\{[a-z_]+="[^"]*"(,[a-z_]+="[^"]*")*\})? [-+0-9.eE]+$`)
	for _, line := range strings.Split(strings.TrimSuffix(out.String(), "\n"), "\n") {
		if rest, ok := strings.CutPrefix(line, "# HELP "); ok {
			name, text, _ := strings.Cut(rest, " ")
			require.NotEmpty(t, text, name)
			require.False(t, described[name], "%s is described twice", name)
			described[name] = true
			continue
		}
		if strings.HasPrefix(line, "# TYPE ") {
			continue
		}
		m := sample.FindStringSubmatch(line)
		require.NotNil(t, m, "%q", line)
		family := m[1]
		for _, suffix := range []string{"_bucket", "_sum", "_count"} {
			if f := strings.TrimSuffix(family, suffix); described[f] {
				family = f
			}
		}
		require.True(t, described[family], "%q comes before its HELP", line)
	}
	for _, want := range []string{
		"fastpaca_raft_groups 256\n", "fastpaca_raft_groups_leading 257\n", "fastpaca_raft_groups_leaderless 0\n",
		"fastpaca_raft_groups_stopped 0\n", "fastpaca_shards_unavailable 0\n", `fastpaca_can_lose{failure="node"} 0`,
		"fastpaca_raft_snapshot_bytes_total{direction=\"in\"} 0\n", "fastpaca_peer_refused_total{reason=\"secret\"} 0\n",
		"fastpaca_peer_bytes_total{lane=\"control\",direction=\"out\"} 0\n",
	} {
		require.Contains(t, out.String(), want)
	}
}

func TestLagOfPeers(t *testing.T) {
	leads := &shard.MemberStatus{ID: 1, Commit: 10, Peers: []raft.PeerStatus{{ID: 1, Match: 12}, {ID: 2, Match: 4}, {ID: 3, Match: 11}}}
	follows := &shard.MemberStatus{ID: 1, Commit: 10}
	lag := addLag(addLag(addLag(nil, leads, nil), follows, nil), leads, nil)
	require.Equal(t, []peerLag{{id: 2, entries: 12, groups: 2}, {id: 3, groups: 2}}, lag)
	lag = addLag(lag, leads, map[uint64][]uint32{2: {7}, 3: {leads.Group}})
	require.Equal(t, []peerLag{{id: 2, entries: 18, groups: 3}, {id: 3, entries: 10, groups: 3}}, lag, "3 is stopped")
}

func TestMetricsOfRoom(t *testing.T) {
	text := func(cfg *settings) string {
		var out bytes.Buffer
		roomMetrics(&ops.MetricsWriter{W: &out}, cfg)
		return out.String()
	}
	all := text(&settings{memory: quota.Plan{MessageLimit: 1 << 20}, dataDir: t.TempDir()})
	require.Contains(t, all, "\nfastpaca_shard_state_limit_bytes 1.048576e+06\n")
	require.Regexp(t, `\nfastpaca_disk_size_bytes [1-9]`, all)
	require.Regexp(t, `\nfastpaca_disk_free_bytes [0-9]`, all)
	require.Empty(t, text(&settings{dataDir: "/nowhere"}), "unknown limits")
	small := text(&settings{memory: quota.Plan{Total: 250_000_000}})
	require.Contains(t, small, "\nfastpaca_shard_state_limit_bytes 5e+07\n", "without what only the index may use")
}
