package mcp

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
)

// slowStore counts calls, and those that began while another was in flight.
type slowStore struct{ calls, inFlight, overlaps atomic.Int32 }

func (s *slowStore) RoundTrip(*http.Request) (*http.Response, error) {
	s.calls.Add(1)
	if s.inFlight.Add(1) > 1 {
		s.overlaps.Add(1)
	}
	defer s.inFlight.Add(-1)
	time.Sleep(time.Second)
	return nil, errors.New("unavailable")
}

func TestBatchRunsOneCallAtATime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var batch []string
		for i := range 5 {
			batch = append(batch, fmt.Sprintf(`{"jsonrpc":"2.0","id":%d,"method":"tools/call","params":{"name":"search","arguments":{"query":"a"}}}`, i))
		}
		r := httptest.NewRequest(http.MethodPost, "/mcp", strings.NewReader("["+strings.Join(batch, ",")+"]"))
		r.Header.Set("Content-Type", "application/json")
		r.Header.Set("Accept", "application/json, text/event-stream")
		var slow slowStore
		store := &client.Client{Addr: "in-process", Key: "ignored", NoRetry: true, HTTPClient: &http.Client{Transport: &slow}}
		require.NoError(t, Routes("test")[0].Handler(httptest.NewRecorder(), r, store))
		require.EqualValues(t, 5, slow.calls.Load())
		require.Zero(t, slow.overlaps.Load())
	})
}
