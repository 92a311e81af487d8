// Package testnode runs whole nodes inside a test: the real server under testing/synctest, with its
// network and disks in memory, and a scripted model provider. It ships nothing.
//
//	testnode.Run(t, func(t *testing.T, network *memnet.Network) {
//		cluster := testnode.New(t, network, 3, nil)
//		cluster.Kill(0)
//		second := cluster.Rig
//		second.URL = cluster.URLs[1]
//		turn := testnode.Prompted(testnode.Chat, "Be brief.", testnode.User("Hi"))
//		second.OK("POST", testnode.Chat, turn, "X-Fastpaca-Context", "chat")
//		require.Equal(t, []string{"Be brief.", "Hi", "re: Hi"}, second.History("chat"))
//	})
//
// Fake time removes missed deadlines, not races: a test must still cause the state that it needs.
// Rig and Provider also work with real sockets, for the tests in e2e whose clients are other programs.
package testnode

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/memnet"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/shard/state"
	"github.com/fastpaca/context-store/wal/walfs"
)

// Run runs a test in fake time, while http.DefaultTransport reaches only the network in memory.
// Call t.Run and t.Skip outside of it, and do not call t.Parallel.
func Run(t *testing.T, test func(t *testing.T, network *memnet.Network)) {
	// The first Notify of a process starts goroutines that never end, so it must be outside the bubble.
	_, stop := signal.NotifyContext(t.Context(), syscall.SIGHUP)
	stop()
	sockets := http.DefaultTransport
	defer func() { http.DefaultTransport = sockets }()
	suite.InFakeTime(t, func(t *testing.T) {
		network := memnet.New()
		dial := func(ctx context.Context, _, addr string) (net.Conn, error) { return network.Dial(ctx, addr) }
		transport := &http.Transport{DialContext: dial}
		http.DefaultTransport = transport
		t.Cleanup(func() {
			transport.CloseIdleConnections()
			time.Sleep(time.Hour) // a goroutine that still sleeps would fail the test
		})
		test(t, network)
	})
}

// Cluster is one or three nodes. Its methods take the numbers of nodes from 0, or none for all.
type Cluster struct {
	Rig         Rig // of the first node
	URLs        []string
	ProviderURL string

	t       *testing.T
	network *memnet.Network
	members []*member
	killed  []*process
	log     logBuffer
	calls   observer
	links   links
}

// member is what a node keeps between its starts.
type member struct {
	identity  map[string]string // the settings that every start has
	settings  map[string]string
	disk      *walfs.Mem
	readDelay atomic.Int64 // see DelayReads
	*process
}

// New starts nodes and their provider, and waits until the leaders have settled. They end with the test.
func New(t *testing.T, network *memnet.Network, nodes int, settings map[string]string) *Cluster {
	c := &Cluster{t: t, network: network}
	c.links.delays = map[string]time.Duration{}
	var addrs []string
	for range nodes {
		ln := c.listen()
		addrs = append(addrs, ln.Addr().String())
		require.NoError(t, ln.Close())
	}
	for i, addr := range addrs {
		identity := map[string]string{
			"FASTPACA_LISTEN": addr, "FASTPACA_RAFT_DATA_DIR": t.TempDir(), "FASTPACA_NODE_NAME": fmt.Sprint("fastpaca-", i+1),
		}
		if nodes > 1 {
			identity["FASTPACA_CLUSTER_SEED"] = strings.Join(addrs, ",")
		}
		c.members = append(c.members, &member{identity: identity, disk: walfs.NewMem()})
		c.links.delays[addr] = 0
		c.URLs = append(c.URLs, "http://"+addr)
	}
	c.Rig = Rig{Provider: NewProvider(t), T: t, URL: c.URLs[0], Key: AdminKey}
	ln, provider := c.listen(), &http.Server{Handler: c.Rig.Provider}
	c.ProviderURL = "http://" + ln.Addr().String()
	go provider.Serve(ln)
	t.Cleanup(func() {
		for _, m := range c.members {
			m.readDelay.Store(0)
			m.disconnect()
			m.stop()
		}
		err := errors.Join(provider.Close(), c.Stop())
		for _, p := range c.killed {
			<-p.done
		}
		require.NoError(t, err)
	})
	c.Start(Settings(c.ProviderURL, settings))
	c.Rig.AwaitSettled(c.URLs...)
	return c
}

func (c *Cluster) listen() net.Listener {
	ln, err := c.network.ListenAnywhere()
	require.NoError(c.t, err)
	return ln
}

func (c *Cluster) chosen(which []int) (members []*member) {
	if len(which) == 0 {
		return c.members
	}
	for _, number := range which {
		members = append(members, c.members[number])
	}
	return members
}

// Start starts nodes that were stopped or killed, and waits until they are ready. With nil they keep
// their settings.
func (c *Cluster) Start(settings map[string]string, which ...int) {
	c.t.Helper()
	c.Launch(settings, which...)
	for _, m := range c.chosen(which) {
		probe := Rig{T: c.t, URL: "http://" + m.identity["FASTPACA_LISTEN"]}
		probe.Eventually(func() bool { return probe.Do("GET", "/health/ready", nil).Status == http.StatusOK })
	}
}

// Launch is Start without the wait, for a node that will not become ready.
func (c *Cluster) Launch(settings map[string]string, which ...int) {
	for _, m := range c.chosen(which) {
		if settings != nil {
			m.settings = maps.Clone(m.identity)
			maps.Copy(m.settings, settings)
		}
		m.process = startProcess(c.network, m.slowDisk(), m.settings, &c.log, &c.calls, &c.links)
	}
}

// Stop stops nodes as SIGTERM does, and waits for them.
func (c *Cluster) Stop(which ...int) (err error) {
	for _, m := range c.chosen(which) {
		m.stop()
		<-m.done
		err = errors.Join(err, m.err)
	}
	return err
}

// Kill cuts the power of nodes: their connections break, and their disks keep only what was synced.
func (c *Cluster) Kill(which ...int) {
	for _, m := range c.chosen(which) {
		m.disconnect()
		m.disk = m.disk.Crash(rand.New(rand.NewPCG(1, 0)), walfs.CrashOptions{})
		// It winds down on the old disk, which can take minutes. Its successor gets the address at
		// once, and locks a new file.
		m.stop()
		c.killed = append(c.killed, m.process)
		c.network.Release(m.identity["FASTPACA_LISTEN"])
		require.NoError(c.t, os.RemoveAll(filepath.Join(m.identity["FASTPACA_RAFT_DATA_DIR"], "LOCK")))
	}
}

// Restart kills nodes and starts them again, so that they have only what is in their files.
func (c *Cluster) Restart(which ...int) {
	c.Kill(which...)
	c.Start(nil, which...)
}

// MoveLeader gives the shard of a context another leader, and returns once all nodes know that. All
// must be running. The balancer moves it back after four seconds.
func (c *Cluster) MoveLeader(id string) {
	c.t.Helper()
	c.awaitLeader(id, c.beginTransfer(id), c.members)
}

// beginTransfer has the leader of a context's shard hand it over, and returns the successor's id.
func (c *Cluster) beginTransfer(id string) uint64 {
	c.t.Helper()
	shard := state.Of([]byte(id))
	old := c.members[c.LeaderOf(id)].node.Load()
	replicas := old.Map().Replicas[shard]
	to := replicas[(slices.Index(replicas, old.Leader(shard))+1)%len(replicas)]
	require.NoError(c.t, old.Shard().Transfer(shard, to))
	return to
}

// awaitLeader waits until nodes know that the one with the id to leads the shard of a context.
func (c *Cluster) awaitLeader(id string, to uint64, nodes []*member) {
	c.t.Helper()
	shard := state.Of([]byte(id))
	lags := func(m *member) bool { return m.node.Load().Leader(shard) != to }
	// A short poll, so that the test acts before the next heartbeat of a turn.
	for end := time.Now().Add(time.Second); slices.ContainsFunc(nodes, lags); time.Sleep(time.Millisecond) {
		require.True(c.t, time.Now().Before(end), "the leader has not moved")
	}
}

// Log returns what all nodes have logged.
func (c *Cluster) Log() string {
	c.log.mu.Lock()
	defer c.log.mu.Unlock()
	return c.log.text.String()
}

type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *logBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}
