package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/internal/testkit/testos"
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

func TestIdleReadsAndPurges(t *testing.T) {
	testos.NeedLinux(t)
	suite.Need(t, suite.E2E)
	var out strings.Builder
	b := &bench{dir: t.TempDir(), chats: 2, rate: 1, expiries: 1, duration: time.Second, out: &out}
	err := b.run([]string{"fill", "purge", "idle", "purge"})
	require.ErrorContains(t, err, "no old chat is left", "the first purge has erased the older half")
	require.Regexp(t, `purge: peak memory of the node, MB \| [1-9]`, out.String())
	require.Regexp(t, `idle: first window, p99, us \| [1-9]`, out.String())
}
