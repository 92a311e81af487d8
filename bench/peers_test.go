package main

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/bench/report"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

func TestCompareAppends(t *testing.T) {
	suite.Need(t, suite.E2E)
	b := newTestBench(t)
	b.begin(scenario{name: "test", seconds: 1})
	floor, err := b.readyDurable(true)
	require.NoError(t, err)
	ours, err := b.startOurs("")
	require.NoError(t, err)
	c := comparison{[]int{2}, []*rival{b.httpRival("floor", floor), b.httpRival(nameOurs, ours)}}
	require.NoError(t, b.compareAppends("one node", c))
	var order []string
	for _, r := range b.rep.Rounds {
		order = append(order, r.Server)
	}
	require.Equal(t, []string{kindDurable, kindOurs, kindOurs, kindDurable, kindDurable, kindOurs}, order, "the order rotates")
	require.Len(t, c.rounds(nameOurs, 2), 3)

	held := c.rivals[1].stored
	c.rivals[1].stored = func() (uint64, error) { n, err := held(); return n - 1, err }
	require.ErrorContains(t, b.compareAppends("one node", c), "were acknowledged")
	c.rivals[1].stored = func() (uint64, error) { return 0, errors.New("gone") }
	require.ErrorContains(t, b.compareAppends("one node", c), "gone")
}

func TestPeersShown(t *testing.T) {
	// Each rival has half the throughput of the one before it, and in the last round half of
	// that.
	compare := func(conns []int, names ...string) comparison {
		c := comparison{conns: conns}
		for i, name := range append([]string{"floor"}, names...) {
			rate, last := 800/float64(int(1)<<i), 200/float64(int(1)<<i)
			if i == 0 {
				last *= 2
			}
			r := &rival{name: name, rounds: map[int][]report.Round{}}
			for _, n := range conns {
				r.rounds[n] = []report.Round{{PerSecond: rate}, {PerSecond: 2 * rate}, {PerSecond: last}}
			}
			c.rivals = append(c.rivals, r)
		}
		return c
	}
	one, three := compare([]int{1, 64}, nameOurs, nameRedis, nameSingle), compare([]int{3, 64}, nameCluster, nameNATS)
	reads := compare([]int{64}, nameOurs, nameCluster, nameRedis)
	three.named(nameNATS).memory = 1234
	b := &bench{opt: options{out: filepath.Join(t.TempDir(), "new", "peers.json"), charts: filepath.Join(t.TempDir(), "docs")}}
	require.NoError(t, b.publishPeers(one, three, reads))
	picture, err := os.ReadFile(filepath.Join(b.opt.charts, "peers.svg"))
	require.NoError(t, err)
	for _, want := range []string{
		"Median of 3 rounds",
		"append, 1: Fastpaca 0.50 (0.25 to 0.50), Redis 0.25 (0.12 to 0.25), Fastpaca, 3 nodes 0.50",
		"last 50 messages, 64: Fastpaca 0.50 (0.25 to 0.50), Redis 0.12",
		"NATS, 3 nodes not measured.",
	} {
		require.Contains(t, string(picture), want)
	}
	table, err := os.ReadFile(filepath.Join(filepath.Dir(b.opt.out), "peers.md"))
	require.NoError(t, err)
	require.Equal(t, `|  | append, 1 | append, 64 | last 50, 64 | processor time | memory |
| --- | --- | --- | --- | --- | --- |
| floor, a second | 800 | 800 | 800 | 0.00 + 0.00 us |  |
| Fastpaca | 0.50 (0.25 to 0.50) | 0.50 (0.25 to 0.50) | 0.50 (0.25 to 0.50) | 0.00 + 0.00 us | 0.00 bytes |
| Redis | 0.25 (0.12 to 0.25) | 0.25 (0.12 to 0.25) | 0.12 (0.06 to 0.12) | 0.00 + 0.00 us | 0.00 bytes |
| Fastpaca, 3 nodes | 0.50 (0.25 to 0.50) | 0.50 (0.25 to 0.50) | 0.25 (0.12 to 0.25) | 0.00 + 0.00 us | 0.00 bytes |
| NATS, 3 nodes | 0.25 (0.12 to 0.25) | 0.25 (0.12 to 0.25) |  | 0.00 + 0.00 us | 1,234 bytes |
| Fastpaca, GOMAXPROCS=1 | 0.12 (0.06 to 0.12) | 0.12 (0.06 to 0.12) |  | 0.00 + 0.00 us | 0.00 bytes |
`, string(table))
}
