package httpd

import (
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// halfClosable is a connection that drain reads from.
type halfClosable struct{ net.Conn }

func (halfClosable) CloseWrite() error { return nil }

// discarded returns how much drain takes from a client that never stops, and pauses after each MiB.
func discarded(pause time.Duration) (bytes int, took time.Duration) {
	server, client := net.Pipe()
	began := time.Now()
	go func() {
		drain(halfClosable{server}, lingerTime)
		took = time.Since(began)
		server.Close()
	}()
	piece := make([]byte, 1<<20)
	for {
		n, err := client.Write(piece)
		bytes += n
		if err == io.ErrClosedPipe {
			return bytes, took
		}
		time.Sleep(pause)
	}
}

func TestRejectedBodyIsDiscardedAsFarAsProxiesAllow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		bytes, _ := discarded(0)
		require.Equal(t, proxyBodyBytes, bytes)
		_, took := discarded(time.Second / 3)
		require.Equal(t, lingerTime, took)
	})

	conf, err := os.ReadFile("../deploy/proxy/nginx.conf")
	require.NoError(t, err)
	limits := regexp.MustCompile(`client_max_body_size (\w+);`).FindAllStringSubmatch(string(conf), -1)
	require.NotEmpty(t, limits)
	for _, limit := range limits {
		require.Equal(t, fmt.Sprint(proxyBodyBytes>>20, "m"), limit[1])
	}
}
