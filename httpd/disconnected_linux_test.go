package httpd

import (
	"crypto/tls"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/stretchr/testify/require"
)

func TestDisconnectedOnAListenerWithTLS(t *testing.T) {
	certified := httptest.NewTLSServer(nil)
	defer certified.Close()
	trust := certified.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
	trust.ServerName = "127.0.0.1"
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	listener = peer.SniffTLS(listener, certified.TLS)
	defer listener.Close()

	for _, encrypted := range []bool{false, true} {
		client, err := net.Dial("tcp", listener.Addr().String())
		require.NoError(t, err)
		if encrypted {
			client = tls.Client(client, trust)
		}
		written := make(chan error)
		go func() {
			_, err := client.Write([]byte("G"))
			written <- err
		}()
		server, err := listener.Accept()
		require.NoError(t, err)
		defer server.Close()
		_, err = server.Read(make([]byte, 1))
		require.NoError(t, err)
		require.NoError(t, <-written)
		require.False(t, disconnected(server))
		require.NoError(t, client.Close())
		require.Eventually(t, func() bool { return disconnected(server) }, testWait, time.Millisecond, "TLS: %t", encrypted)
	}
}
