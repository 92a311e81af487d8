package client

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
)

// silentHost never responds for the host "silent.invalid".
type silentHost struct{ probes atomic.Int64 }

func (s *silentHost) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Path == "/health/live" {
		s.probes.Add(1)
	}
	if r.URL.Host == "silent.invalid" {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	return &http.Response{StatusCode: http.StatusNoContent, Body: http.NoBody}, nil
}

func TestProbes(t *testing.T) {
	for _, want := range []struct {
		noRetry bool
		probes  int64
		wait    time.Duration
	}{{false, 1, probeAfter + probeTimeout}, {true, 0, defaultTimeout}} {
		synctest.Test(t, func(t *testing.T) {
			host := new(silentHost)
			c := &Client{Addr: "silent.invalid,sound.invalid", NoRetry: want.noRetry, HTTPClient: &http.Client{Transport: host}}
			began := time.Now()
			var calls sync.WaitGroup
			for range 10 {
				calls.Go(func() {
					err := c.Do(t.Context(), Request{Path: "/v1/cluster"}, nil)
					assert.Equal(t, want.noRetry, err != nil, err)
				})
			}
			calls.Wait()
			assert.Equal(t, want.wait, time.Since(began))
			assert.Equal(t, want.probes, host.probes.Load())
			c.node.Store(0) // the next client shares it
		})
	}
}

// The probe waits for the connection that its own call is using.
func TestAProbeWithoutAConnectionEndsNoCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const delay = 4 * time.Second
		var servers sync.WaitGroup
		defer servers.Wait()
		dial := func(context.Context, string, string) (net.Conn, error) {
			near, far := net.Pipe()
			servers.Go(func() {
				_, _ = http.ReadRequest(bufio.NewReader(far))
				time.Sleep(delay)
				_, _ = io.WriteString(far, "HTTP/1.1 204 No Content\r\n\r\n")
				_ = far.Close()
			})
			return near, nil
		}
		transport := &http.Transport{DialContext: dial, MaxConnsPerHost: 1}
		c := &Client{Addr: "slow.invalid,other.invalid", HTTPClient: &http.Client{Transport: transport}}
		began := time.Now()
		assert.NoError(t, c.Do(t.Context(), Request{Path: "/v1/cluster"}, nil))
		assert.Equal(t, delay, time.Since(began))
		time.Sleep(probeTimeout) // the last probe ends
		synctest.Wait()
	})
}
