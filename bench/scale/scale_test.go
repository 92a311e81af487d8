package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/proc"
)

func TestVerifyFindsLostTurnsAndChatsThatAreBack(t *testing.T) {
	const stored, erased = 1, 2
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/erasure"):
			fmt.Fprint(w, `{"done_at":"2026-01-24T12:00:15Z"}`)
		case r.URL.Path == chatPath(stored):
			fmt.Fprint(w, `{"last_seq":6}`)
		default:
			http.NotFound(w, r)
		}
	}))
	defer server.Close()
	n := &node{Child: &proc.Child{Addr: netip.MustParseAddrPort(server.Listener.Addr().String())}}
	verify := func(lastSeq map[int]int, expired ...int) error {
		return (&traffic{lastSeq: lastSeq, expired: expired}).verify(n)
	}

	require.NoError(t, verify(map[int]int{stored: 6}, erased))
	require.ErrorContains(t, verify(map[int]int{stored: 8}), "ends at seq 6, but 8 was acknowledged")
	require.ErrorIs(t, verify(map[int]int{erased: 6}), errNotFound)
	require.ErrorContains(t, verify(nil, stored), "did not get 404")
}
