package httpd

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/quota"
)

func TestCallLimitFollowsTheNode(t *testing.T) {
	const mib, gib, plenty = 1 << 20, 1 << 30, 1 << 20
	for _, c := range []struct {
		memory             quota.Plan
		conns, descriptors int
		want               int64
		bound              callBound
	}{
		{quota.Plan{}, DefaultMaxConns, plenty, 4096, byMemory},
		{quota.Plan{Total: 256 * mib}, DefaultMaxConns, plenty, 573, byMemory},
		{quota.Plan{Total: 512 * mib}, DefaultMaxConns, plenty, 1320, byMemory},
		{quota.Plan{Total: 1 * gib}, DefaultMaxConns, plenty, 2949, byMemory},
		{quota.Plan{Total: 4 * gib}, DefaultMaxConns, plenty, 8192, byConnections},
		{quota.Plan{Total: 64 * gib, MessageLimit: 256 * mib}, DefaultMaxConns, plenty, 8192, byConnections},
		{quota.Plan{Total: 256 * mib, MessageLimit: 150 * mib}, DefaultMaxConns, plenty, 743, byMemory},
		{quota.Plan{Total: 64 * gib}, 5000, plenty, 4096, byConnections},
		{quota.Plan{Total: 8 * gib}, 100_000, plenty, 23_592, byMemory},
		{quota.Plan{Total: 64 * gib}, 100_000, 65_536, 28_672, byDescriptors},
		{quota.Plan{Total: 1 * gib}, DefaultMaxConns, 4096, 2949, byMemory}, // calls may share a connection
		{quota.Plan{Total: 64 * gib}, DefaultMaxConns, 4096, 4096, byDescriptors},
	} {
		cfg := Config{Memory: c.memory, MaxConns: c.conns, Descriptors: func() int64 { return int64(c.descriptors) }}
		got := cfg.callLimit()
		assert.Equal(t, c.want, got.calls, "%+v", c)
		assert.Equal(t, c.bound, got.bound, "%+v", c)
		assert.ErrorContains(t, got.reached, fmt.Sprintf("7/8 of %d;", c.want))
		assert.ErrorContains(t, got.reached, c.bound.setting)
	}
}

// A caller that has the descriptors for its calls must not be rejected for lack of them.
func TestCallerGetsEveryPairOfDescriptors(t *testing.T) {
	for descriptors := int64(64); descriptors < 20_000; descriptors++ {
		cfg := Config{ConnectionPerCall: true, Descriptors: func() int64 { return descriptors }}
		want := min((descriptors-spareDescriptors)/2, leastCalls*7/8)
		require.Equal(t, want, cfg.callLimit().calls*7/8, "%d descriptors", descriptors)
	}
}

// callingRig is a server with few file descriptors, and a model that replies at finishCalls.
type callingRig struct {
	*rig
	model       *thinker
	descriptors atomic.Int64
	calls       sync.WaitGroup
}

func newCallingRig(t *testing.T, descriptors int64, options ...func(*Config)) *callingRig {
	model, withGateway := newThinker(t)
	g := &callingRig{model: model}
	g.descriptors.Store(descriptors)
	g.rig = newRig(t, withGateway, func(c *Config) {
		c.Descriptors = g.descriptors.Load
		c.ConnectionPerCall = true
		for _, apply := range options {
			apply(c)
		}
	})
	return g
}

// finishCalls lets the model reply, and waits for the responses.
func (g *callingRig) finishCalls() {
	g.model.wake()
	g.calls.Wait()
}

// startCalls returns when so many calls wait for the model. Each has to succeed in the end.
func (g *callingRig) startCalls(t *testing.T, calls int64) {
	for i := range calls {
		g.calls.Go(func() {
			assert.Equal(t, 200, g.do("POST", chatPathOf(fmt.Sprint("c", i)), chatBody("slow", false, shortQuestion)).status)
		})
	}
	require.Eventually(t, func() bool { return g.model.calls.Load() == calls }, time.Minute, time.Millisecond)
}

// callKeepingAlive calls the model as a client that would keep its connection.
func (g *callingRig) callKeepingAlive(t *testing.T) *answer {
	c := g.dial()
	defer c.Close()
	body := chatBody("m", false, shortQuestion)
	_, err := fmt.Fprintf(c, "POST %s HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\nContent-Length: %d\r\n\r\n%s",
		chatPathOf("more"), len(body), body)
	require.NoError(t, err)
	a, err := readAnswer(bufio.NewReader(c), "POST")
	require.NoError(t, err)
	return a
}

func TestCallBeyondTheLimitNamesIt(t *testing.T) {
	g := newCallingRig(t, spareDescriptors+2*14)
	defer g.finishCalls()
	g.startCalls(t, 14)
	a := g.callKeepingAlive(t)
	require.Equal(t, 503, a.status)
	require.Contains(t, a.body, "7/8 of 16; retry after a pause, add nodes, or raise the node's limit of open files")
	require.True(t, a.closed)
	g.ok(201, "POST", "/v1/contexts/c/messages?create=true", `{"message":`+shortQuestion+`}`)
	metrics := g.do("GET", "/metrics", "").body
	require.Contains(t, metrics, "\nfastpaca_gateway_requests_in_flight 14\n")
	require.Contains(t, metrics, "\n"+`fastpaca_gateway_requests_limit{bound="file_descriptors"} 16`+"\n")
	require.Contains(t, metrics, `fastpaca_http_unsuccessful_total{outcome="throttled"} 1`+"\n")
}

func TestCallNeedsDescriptorsThatAreLeft(t *testing.T) {
	g := newCallingRig(t, 1000)
	defer g.finishCalls()
	g.startCalls(t, 3)
	g.descriptors.Store(spareDescriptors + 7) // the store has opened the others
	a := g.callKeepingAlive(t)
	require.Equal(t, 503, a.status)
	require.Contains(t, a.body, "too few file descriptors")
	require.True(t, a.closed)
	require.EqualValues(t, 3, g.model.calls.Load())

	g.descriptors.Store(1000)
	require.Equal(t, 200, g.callKeepingAlive(t).status)
}

func TestCallBorrowsItsMemory(t *testing.T) {
	memory := &quota.Bytes{Max: 3 * callMemory}
	g := newCallingRig(t, 1000, func(c *Config) {
		c.Lend = func(bytes int64) (func(), bool) {
			if !memory.Take(int(bytes)) {
				return nil, false
			}
			return func() { memory.Add(-bytes) }, true
		}
	})
	g.startCalls(t, 3)
	a := g.callKeepingAlive(t)
	g.finishCalls()
	require.Equal(t, 503, a.status)
	require.Contains(t, a.body, "conversations and model calls fill its memory")
	require.True(t, a.closed)
	isRepaid := func() bool { return memory.Load() == 0 && g.s.replies.running.Stats().Used == 0 }
	require.Eventually(t, isRepaid, time.Minute, time.Millisecond)
	require.Equal(t, 200, g.callKeepingAlive(t).status)
}

func TestCallsThatMayShareAConnectionNeedNoPairs(t *testing.T) {
	g := newCallingRig(t, 8, func(c *Config) { c.ConnectionPerCall = false })
	defer g.finishCalls()
	g.startCalls(t, 5)
	require.Equal(t, 200, g.callKeepingAlive(t).status)
}

// noClients is a listener without a client.
type noClients struct{ net.Listener }

func (noClients) Accept() (net.Conn, error) { return nil, io.EOF }

func TestConnectionsWaitOnlyForCalls(t *testing.T) {
	g := newCallingRig(t, 1000)
	defer g.finishCalls()
	l := &listener{Listener: noClients{}, s: g.s, closed: make(chan struct{})}
	accept := func(descriptors int64) error {
		g.descriptors.Store(descriptors)
		defer g.descriptors.Store(1000)
		_, err := l.acceptIfSpare()
		return err
	}
	require.Equal(t, io.EOF, accept(0), "without calls, only the kernel decides")
	g.startCalls(t, 3)
	require.Equal(t, io.EOF, accept(ownDescriptors+7))
	require.Equal(t, syscall.EMFILE, accept(ownDescriptors+6))
	close(l.closed)
	require.Equal(t, io.EOF, accept(6), "a shutdown does not wait")
}
