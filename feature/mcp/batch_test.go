package mcp

import (
	"context"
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

	"github.com/fastpaca/context-store/feature"
	"github.com/fastpaca/context-store/feature/core"
)

// slowStore counts calls, and those that began while another was in flight.
type slowStore struct{ calls, inFlight, overlaps atomic.Int32 }

func (s *slowStore) Do(context.Context, core.Request) (core.Response, error) {
	s.calls.Add(1)
	if s.inFlight.Add(1) > 1 {
		s.overlaps.Add(1)
	}
	defer s.inFlight.Add(-1)
	time.Sleep(time.Second)
	return core.Response{}, errors.New("unavailable")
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
		caller := &feature.Caller{Store: core.New(&slow), Charge: func(int) {}}
		require.NoError(t, Routes("test")[0].Handler(httptest.NewRecorder(), r, caller))
		require.EqualValues(t, 5, slow.calls.Load())
		require.Zero(t, slow.overlaps.Load())
	})
}
