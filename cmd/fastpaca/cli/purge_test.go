package cli

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/stretchr/testify/require"
)

func TestPurgeContinuesAfterAnIncompleteRequest(t *testing.T) {
	keys := make(chan string, 2)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if keys <- r.Header.Get("Idempotency-Key"); len(keys) == 1 {
			http.Error(w, `{"error":"raft_timeout","message":"the purge is incomplete"}`, http.StatusServiceUnavailable)
			return
		}
		_, _ = io.WriteString(w, `{"id":"purge_x","count":10000,"purged_at":"2026-01-24T12:00:15.120Z","left_on":["n1"]}`)
	}))
	defer server.Close()
	var out bytes.Buffer
	root := cmdline.Root(&out, &out, Commands()...)
	require.Zero(t, cmdline.Run(root, []string{"purge", "--addr", server.URL, "--metadata", "user=u7"}), out.String())
	require.Equal(t, "receipt: purge_x\npurged:  10000\npending: n1\n", out.String())
	require.Equal(t, <-keys, <-keys)
}

func TestPurgeSaysThatNothingMatched(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, `{"id":"purge_x","count":0,"purged_at":"2026-01-24T12:00:15.120Z"}`)
	}))
	defer server.Close()
	var out, errs bytes.Buffer
	require.Zero(t, cmdline.Run(cmdline.Root(&out, &errs, Commands()...), []string{"purge", "--addr", server.URL, "--metadata", "user=u7"}))
	require.Contains(t, errs.String(), "nothing was erased")
	require.Contains(t, out.String(), "purged:  0")
}
