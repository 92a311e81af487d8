package testnode

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/cmd/fastpaca/node"
	"github.com/fastpaca/context-store/internal/testkit/memnet"
	"github.com/fastpaca/context-store/wal/walfs"
)

// segmentBytes is the segment of the log unless a test sets one. It holds a request of 8 MiB.
const segmentBytes = 20 << 20

// process is one start of a node.
type process struct {
	node atomic.Pointer[cluster.Node]
	stop context.CancelFunc
	done chan struct{}
	err  error // valid after done

	mu           sync.Mutex
	disconnected bool
	conns        []net.Conn
}

func startProcess(network *memnet.Network, disk walfs.FS, settings map[string]string, log io.Writer, calls *observer, links *links) *process {
	ctx, stop := context.WithCancel(context.Background())
	p := &process{stop: stop, done: make(chan struct{})}
	build := node.Build{
		ObserveCall: calls.observe,
		Dial: func(ctx context.Context, addr string) (net.Conn, error) {
			conn, err := p.track(network.Dial(ctx, addr))
			if err == nil {
				links.add(link{conn, settings["FASTPACA_LISTEN"], addr})
			}
			return conn, err
		},
		Listen: func(addr string) (net.Listener, error) {
			ln, err := network.Listen(addr)
			return listener{ln, p}, err
		},
		Open: func(opt cluster.Options) (*cluster.Node, error) {
			opt.Shard.FS = disk
			if settings["FASTPACA_WAL_SEGMENT_BYTES"] == "" {
				opt.Shard.SegmentBytes = segmentBytes
			}
			opt.Shard.ReserveBytes = 0
			opened, err := cluster.Open(opt)
			p.node.Store(opened)
			return opened, err
		},
	}
	go func() {
		defer close(p.done)
		p.err = node.Serve(ctx, build, settings, log)
	}()
	return p
}

// track notes a new connection for disconnect. After that, it closes the connection.
func (p *process) track(c net.Conn, err error) (net.Conn, error) {
	if err != nil {
		return nil, err
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.disconnected {
		c.Close()
		return nil, syscall.ECONNREFUSED
	}
	p.conns = append(p.conns, c)
	return c, nil
}

// disconnect breaks all connections, and all later ones.
func (p *process) disconnect() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.disconnected = true
	for _, c := range p.conns {
		c.Close()
	}
}

type listener struct {
	net.Listener
	process *process
}

func (l listener) Accept() (net.Conn, error) {
	for {
		c, err := l.process.track(l.Listener.Accept())
		if err != syscall.ECONNREFUSED {
			return c, err
		}
	}
}
