package conformance

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	fastpaca "github.com/fastpaca/context-store/cmd/fastpaca/node"
	"github.com/fastpaca/context-store/cmd/fastpaca/node/testnode"
	"github.com/fastpaca/context-store/internal/testkit/proc"
)

// balanced is three nodes behind a balancer of connections. Like a Kubernetes Service, that heeds
// readiness only when a client connects, and learns of it late. It prefers the first ready node, so
// that all clients meet a fault there. The nodes run in this process, which lets it cut their links.
type balanced struct {
	*testnode.Rig // of the last node
	url           string
	addrs         []string
	ready         [3]atomic.Bool
	tasks         sync.WaitGroup

	mu    sync.Mutex
	cut   bool
	links []net.Conn // between the first node and the others
}

func newBalanced(t *testing.T) *balanced {
	b := &balanced{}
	var urls, dirs []string
	for range b.ready {
		addr, err := proc.FreeAddr()
		require.NoError(t, err)
		b.addrs = append(b.addrs, addr.String())
		urls = append(urls, "http://"+addr.String())
		dirs = append(dirs, t.TempDir())
	}
	t.Cleanup(b.tasks.Wait)
	b.Rig = testnode.Attach(t, urls, func(common map[string]string, _ ...int) error {
		for i, addr := range b.addrs {
			settings := map[string]string{
				"FASTPACA_LISTEN": addr, "FASTPACA_RAFT_DATA_DIR": dirs[i], "FASTPACA_LOG_LEVEL": "warn",
				"FASTPACA_NODE_NAME": fmt.Sprint("n", i), "FASTPACA_CLUSTER_SEED": strings.Join(b.addrs, ","),
			}
			maps.Copy(settings, common)
			build := fastpaca.Build{Dial: func(ctx context.Context, to string) (net.Conn, error) { return b.dial(ctx, addr, to) }}
			b.tasks.Go(func() { assert.NoError(t, fastpaca.Serve(t.Context(), build, settings, t.Output())) })
			b.tasks.Go(func() { b.probe(t.Context(), i) })
		}
		return nil
	}, nil)
	b.URL = urls[2]

	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	t.Cleanup(func() { ln.Close() })
	b.url = "http://" + ln.Addr().String()
	b.tasks.Go(func() {
		for {
			client, err := ln.Accept()
			if err != nil {
				return
			}
			go b.relay(client)
		}
	})
	b.Eventually(b.ready[0].Load)
	return b
}

func (b *balanced) dial(ctx context.Context, from, to string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", to)
	ofFirstNode := to == b.addrs[0] || from == b.addrs[0] && slices.Contains(b.addrs, to)
	if err != nil || !ofFirstNode {
		return conn, err
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.cut {
		conn.Close()
		return nil, syscall.EHOSTUNREACH
	}
	b.links = append(b.links, conn)
	return conn, nil
}

// setCut separates the first node from its peers, or ends that. Clients still reach it.
func (b *balanced) setCut(cut bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.cut = cut
	for _, link := range b.links {
		link.Close()
	}
	b.links = nil
}

func (b *balanced) probe(ctx context.Context, i int) {
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for ctx.Err() == nil {
		response, err := client.Get("http://" + b.addrs[i] + "/health/ready")
		if err == nil {
			response.Body.Close()
		}
		time.Sleep(time.Second)
		b.ready[i].Store(err == nil && response.StatusCode == http.StatusOK)
	}
}

func (b *balanced) relay(client net.Conn) {
	defer client.Close()
	for i := range b.ready {
		if !b.ready[i].Load() {
			continue
		}
		server, err := net.Dial("tcp", b.addrs[i])
		if err != nil {
			return
		}
		go func() {
			_, _ = io.Copy(server, client)
			server.Close()
		}()
		_, _ = io.Copy(client, server)
		return
	}
}
