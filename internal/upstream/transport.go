package upstream

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/internal/sock"
)

// A default window is about 400 kB, and two things spread its upload over several round trips: TCP
// starts slowly after each pause, and many servers let an HTTP/2 stream send only 64 kB at a time.
// So sockets keep their rate where the kernel allows it, and a large request has a dedicated
// HTTP/1.1 connection. All others share one with HTTP/2, which saves descriptors and handshakes.

const (
	// dialTimeout limits the TCP connection and the TLS handshake, each.
	dialTimeout = 10 * time.Second
	// idleConnsMax is the number of shared connections kept for reuse. Open ones are not limited here.
	idleConnsMax = 1024
	// idleConnTimeout is how long an unused shared connection is kept.
	idleConnTimeout = 90 * time.Second
	// dedicatedIdleTimeout is below the 60 s after which many proxies close a connection. HTTP/1.1 cannot
	// announce that, so a request that crosses the close would fail.
	dedicatedIdleTimeout = 55 * time.Second
	// responseHeadMax limits the response headers.
	responseHeadMax = 256 << 10
	// streamWindow is what every HTTP/2 server lets a stream send at once.
	streamWindow = 64<<10 - 1
	// busyGap is the longest time between large requests at which a shared connection often has its full rate still.
	busyGap = time.Second
)

// transports has the connections to one provider.
type transports struct {
	shared, dedicated *http.Transport
	// places has an element for each call in flight on a dedicated connection.
	places chan struct{}
	// keepsRate is the result of sock.KeepRate for the newest connection.
	keepsRate atomic.Bool
	lastLarge atomic.Pointer[time.Time] // nil before the first large request
}

func newTransports(cfg Config) *transports {
	t := &transports{}
	connect := t.dial
	if cfg.Dial != nil {
		connect = cfg.Dial
	}
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		c, err := connect(ctx, address)
		if err != nil {
			return nil, err
		}
		return uploadConn{c}, nil
	}
	common := func() *http.Transport {
		return &http.Transport{
			Proxy:                  http.ProxyFromEnvironment,
			DialContext:            dial,
			TLSHandshakeTimeout:    dialTimeout,
			MaxResponseHeaderBytes: responseHeadMax,
			DisableCompression:     true, // or a proxy may buffer a stream's events
		}
	}
	t.shared = common()
	t.shared.MaxIdleConnsPerHost = idleConnsMax
	t.shared.IdleConnTimeout = idleConnTimeout
	t.shared.ForceAttemptHTTP2 = true
	// Without pings, one dead HTTP/2 connection would stall every later request.
	t.shared.HTTP2 = &http.HTTP2Config{SendPingTimeout: 30 * time.Second}

	t.dedicated = common()
	t.dedicated.Protocols = new(http.Protocols)
	t.dedicated.Protocols.SetHTTP1(true)
	t.dedicated.MaxConnsPerHost = cfg.DedicatedConns
	t.dedicated.MaxIdleConnsPerHost = cfg.DedicatedConns
	t.dedicated.IdleConnTimeout = dedicatedIdleTimeout
	// Without TLS there is no HTTP/2, and each call has a connection of its own anyway.
	if cfg.BaseURL.Scheme == "https" {
		t.places = make(chan struct{}, cfg.DedicatedConns)
	}
	return t
}

// dial connects to the provider or a proxy. TLS and HTTP run on top of the result.
func (t *transports) dial(ctx context.Context, address string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: dialTimeout}
	c, err := dialer.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	// On loopback a round trip costs nothing, and BBR's pacing would only add timers.
	isLocal := c.RemoteAddr().(*net.TCPAddr).IP.IsLoopback()
	t.keepsRate.Store(!isLocal && sock.KeepRate(c))
	return sock.WithQuietReads(c), nil
}

// choose returns the transport for a body of this size. Call end once, when the call is over.
func (t *transports) choose(size int64, now time.Time) (_ *http.Transport, end func()) {
	if size <= streamWindow {
		return t.shared, func() {}
	}
	previous := t.lastLarge.Swap(&now)
	// If each pause costs the rate, a busy node is quickest on one connection that never pauses.
	isBusy := previous != nil && now.Sub(*previous) < busyGap
	if isBusy && !t.keepsRate.Load() {
		return t.shared, func() {}
	}
	select {
	case t.places <- struct{}{}:
		return t.dedicated, func() { <-t.places }
	default:
		return t.shared, func() {}
	}
}

func (t *transports) closeIdle() {
	t.shared.CloseIdleConnections()
	t.dedicated.CloseIdleConnections()
}
