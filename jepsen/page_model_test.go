package jepsen

import (
	"bytes"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/promptcache"
)

// summaryTakes is longer than the tutorials pause between two reads. As with a hosted model, they then
// see windows whose summary is behind the chat.
const summaryTakes = 2 * time.Second

// enforceModelRules puts a proxy before the tutorial's mock, which fails the test for each request
// that the hosted model would reject. It returns the count of the accepted requests.
func (p *page) enforceModelRules() *atomic.Int64 {
	mock := p.at("mock")
	p.env = append(p.env, "PORT="+strings.TrimPrefix(mock, "127.0.0.1:"))
	proxy := httputil.NewSingleHostReverseProxy(&url.URL{Scheme: "http", Host: mock})
	proxy.ErrorHandler = func(w http.ResponseWriter, _ *http.Request, err error) {
		http.Error(w, err.Error(), http.StatusBadGateway) // the mock has not started yet
	}
	var accepted atomic.Int64
	var cache promptcache.Cache
	mux := http.NewServeMux()
	mux.Handle("/", proxy)
	mux.HandleFunc("POST /v1/", func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil { // the caller was killed
			return
		}
		_, err = cache.Bill(body)
		err = errors.Join(err, promptcache.CheckModel(body))
		if err != nil {
			p.t.Errorf("%s: the model rejects a request: %v\n%.1000s", p.name, err, body)
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		accepted.Add(1)
		if bytes.Contains(body, []byte("summar")) && !bytes.Contains(body, []byte(`"tools"`)) {
			time.Sleep(summaryTakes)
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
		proxy.ServeHTTP(w, r)
	})
	listener, err := net.Listen("tcp", p.at("8000"))
	require.NoError(p.t, err)
	server := &http.Server{Handler: mux}
	go func() { _ = server.Serve(listener) }() // it ends with Close
	p.t.Cleanup(func() { _ = server.Close() })
	return &accepted
}
