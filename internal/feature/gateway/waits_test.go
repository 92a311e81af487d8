package gateway

import (
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/internal/feature"
	"github.com/fastpaca/context-store/internal/upstream"
)

// fakeStore returns the status and body for a request.
type fakeStore func(*http.Request) (int, string)

func (f fakeStore) RoundTrip(r *http.Request) (*http.Response, error) {
	status, body := f(r)
	return &http.Response{StatusCode: status, Header: http.Header{}, Body: io.NopCloser(strings.NewReader(body)), Request: r}, nil
}

func (f fakeStore) client() *client.Client {
	return &client.Client{Addr: "in-process", Key: "ignored", NoRetry: true, HTTPClient: &http.Client{Transport: f}}
}

func TestTurnGivesUpWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := fakeStore(func(*http.Request) (int, string) { return 200, `{"Busy":true}` + "\n" }).client()
		ctx := feature.WithDelegate(t.Context(), func(string, bool) (*client.Client, error) { return store, nil })
		r := httptest.NewRequestWithContext(ctx, "POST", "/v1/chat/completions", strings.NewReader(`{"messages":[]}`))
		r.Header.Set(headerContext, "chat")
		// The URL has no scheme, so a call would fail before it connects.
		g := &gateway{Config{OpenAI: upstream.New(upstream.OpenAI, upstream.Config{BaseURL: &url.URL{}})}}
		w, began := httptest.NewRecorder(), time.Now()
		writeError(w, r, asClientError(g.chat(w, r, nil)))
		require.WithinDuration(t, began.Add(lockWait), time.Now(), lockPollMax)
		require.Equal(t, []any{409, "1"}, []any{w.Code, w.Header().Get("Retry-After")})
		require.Contains(t, w.Body.String(), "turn_in_progress")
	})
}

func TestPurgeGoesOnInTheBackground(t *testing.T) {
	const older, newer = "chat~fork-0-00000000000a-2", "chat~fork-0-00000000000b-2"
	for _, enabled := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			var mu sync.Mutex
			var purged []string
			repaired := time.Now().Add(time.Minute)
			forks := NewForks(enabled, func(message string, err error) { t.Error(message, err) })
			defer forks.Start(fakeStore(func(r *http.Request) (int, string) {
				mu.Lock()
				defer mu.Unlock()
				switch {
				case time.Now().Before(repaired):
					return 503, `{"error":"unavailable","message":"no leader"}`
				case r.Method == "POST":
					purged = append(purged, r.URL.Path)
					return 202, "{}"
				}
				return 200, `{"contexts":[{"id":"` + older + `","created_at":"1999-01-01T00:00:00Z"},` +
					`{"id":"` + newer + `","created_at":"` + repaired.Format(time.RFC3339) + `"}]}`
			}).client())()

			if err := forks.Purged(feature.Purge{Context: "chat"}); enabled {
				require.ErrorContains(t, err, "has not reached its forks")
				require.Equal(t, 503, asClientError(err).Status)
			} else {
				require.NoError(t, err)
			}
			time.Sleep(2 * time.Minute)
			mu.Lock()
			defer mu.Unlock()
			require.Equal(t, []string{"/v1/contexts/" + older + "/purge"}, purged, "the newer fork is that of a new context")
		})
	}
}

func TestForksOfAnExpiredForkBelongToTheRoot(t *testing.T) {
	orphan, child := lineageOf("chat~fork-00000000000a-00000000000b-4"), lineageOf("chat~fork-00000000000b-00000000000c-6")
	forks := family{orphan.parent: {{lineage: orphan}}, child.parent: {{lineage: child}}}
	all := forks.descendants(lineageOf("chat"))
	require.Len(t, all, 2)
	require.Equal(t, []string{"0", orphan.id, child.id}, []string{all[0].parent, all[0].id, all[1].id})
	require.Len(t, forks.descendants(orphan), 1)
}
