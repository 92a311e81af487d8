package transport

import (
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"slices"
)

// proxy returns a forward proxy that reaches only these ports on loopback.
func (m *mocks) proxy(ports []string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		m.mu.Lock()
		m.proxied = true
		m.mu.Unlock()
		if !slices.Contains(ports, r.URL.Port()) {
			http.Error(w, "not a node of this case", http.StatusForbidden)
			return
		}
		target := net.JoinHostPort("127.0.0.1", r.URL.Port())
		if r.Method == http.MethodConnect {
			tunnel(w, target)
			return
		}
		forward := httputil.ReverseProxy{
			Rewrite:   func(p *httputil.ProxyRequest) { p.Out.URL.Host = target },
			Transport: &http.Transport{DisableKeepAlives: true},
		}
		forward.ServeHTTP(w, r)
	}
}

// tunnel serves a CONNECT request.
func tunnel(w http.ResponseWriter, target string) {
	upstream, err := net.Dial("tcp", target)
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadGateway)
		return
	}
	defer func() { _ = upstream.Close() }()
	conn, buffered, err := http.NewResponseController(w).Hijack()
	if err != nil {
		return
	}
	defer func() { _ = conn.Close() }()
	_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\n\r\n")
	go func() { _, _ = io.Copy(conn, upstream) }()
	_, _ = io.Copy(upstream, buffered)
}
