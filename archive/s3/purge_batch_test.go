package s3

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/conformance"
	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/ring"
)

// watchWrites returns a store whose writes go through admit, one at a time. Those that it rejects
// get 429.
func watchWrites(t *testing.T, cfg Config, admit func(path string) bool) *Store {
	gate := testserver.NewGate(t, server.Addr())
	var mu sync.Mutex
	gate.Set(func(w http.ResponseWriter, r *http.Request, _ func()) bool {
		mu.Lock()
		defer mu.Unlock()
		if r.Method != http.MethodPut || admit(r.URL.Path) {
			return false
		}
		w.WriteHeader(http.StatusTooManyRequests)
		return true
	})
	cfg.Endpoint = "http://" + gate.Addr()
	return open(t, cfg)
}

func TestBatchWritesEachObjectOnce(t *testing.T) {
	s, cfg := migrated(t)
	require.NoError(t, s.Prepare(t.Context()))
	ids := contextsOf(3, inlineMax/2+1) // enough for a segment
	for i := range 200 {
		ids = append(ids, fmt.Sprint("elsewhere", i))
	}
	conformance.Put(t, s, rowsOf(ids, 1))
	emptied := objects(t, cfg, "data/")
	conformance.Put(t, s, append(rowsOf(ids, 2), conversation("stays", 1, 3)...))
	purges := []archive.Purge{archive.MessagePurge("stays", []ring.Range{{From: 2, To: 2}})}
	for _, id := range ids {
		purges = append(purges, archive.ContextPurge(id, 7))
	}

	written := map[string]bool{}
	purging := watchWrites(t, cfg, func(path string) bool {
		if written[path] {
			t.Error("written twice:", path)
		}
		written[path] = true
		return true
	})
	require.NoError(t, purging.PurgeAll(t.Context(), purges...))

	for _, text := range []string{ids[0], "elsewhere"} {
		require.Empty(t, holding(t, cfg, `"`+text))
	}
	require.NotContains(t, strings.Join(objects(t, cfg, "index/03/"), " "), segmentSuffix)
	data, _, err := s.client.get(t.Context(), emptied[0], 0, 0, "")
	require.NoError(t, err)
	require.Len(t, data, frameHead)
	want := conversation("stays", 1, 3)
	want[1] = archive.Erased(want[1])
	got, err := conformance.ReadAll(t.Context(), s, "stays", 1, 9, whole)
	require.NoError(t, err)
	conformance.Equal(t, got, want)
}

// R2 accepts one write a second for each key. Here, even one whose precondition fails counts.
func TestSetupWithOneWriteASecond(t *testing.T) {
	last := map[string]time.Time{}
	s := watchWrites(t, config(server.NewBucket(t)), func(path string) bool {
		if time.Since(last[path]) < time.Second {
			return false
		}
		last[path] = time.Now()
		return true
	})
	require.NoError(t, s.Migrate(t.Context()))
	conformance.Put(t, s, conversation("a", 1, 2))
}
