package client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestForOwnerNeedsTheConfirmation(t *testing.T) {
	for _, status := range []int{200, 404, 409} {
		var requests atomic.Int64
		older := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if requests.Add(1) == 1 {
				w.WriteHeader(http.StatusBadGateway) // of a proxy, and retried as usual
				return
			}
			w.WriteHeader(status)
			fmt.Fprint(w, `{"error":"context_not_found","message":"SECRET","id":"c","version":1}`)
		}))
		defer older.Close()
		chat := (&Client{Addr: older.URL}).ForOwner(map[string]any{"user": "ann"}).Conversation("c")
		info, err := chat.Info(t.Context())
		require.Nil(t, info)
		require.ErrorContains(t, err, "did not check the owner")
		require.NotErrorIs(t, err, ErrNotFound)
		for _, err = range chat.Events(t.Context(), nil) {
			require.ErrorContains(t, err, "did not check the owner")
		}
		require.EqualValues(t, 3, requests.Load())
	}
}

func TestForOwnerSharesAllButWindows(t *testing.T) {
	seen := make(chan [3]string, 3)
	store := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		seen <- [3]string{r.Header.Get(ownerHeader), r.URL.Query().Get("since"), r.RemoteAddr}
		w.Header().Set(checkedHeader, "true")
		fmt.Fprint(w, `{"version":1,"messages":[],"kept":0,"window_id":"w1"}`)
	}))
	defer store.Close()
	c := &Client{Addr: store.URL}
	for _, user := range []string{"Zoë 🦙", "bob", "Zoë 🦙"} {
		_, err := c.ForOwner(map[string]any{"user": user}).Conversation("c").Window(t.Context(), nil)
		require.NoError(t, err)
	}
	const zoe = `{"user":"Zo\u00eb \ud83e\udd99"}`
	first := <-seen
	connection := first[2]
	require.Equal(t, [3]string{zoe, "", connection}, first)
	require.Equal(t, [3]string{`{"user":"bob"}`, "", connection}, <-seen)
	require.Equal(t, [3]string{zoe, "w1", connection}, <-seen)
}
