package main

import (
	"encoding/pem"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUnreadableClusterCAOnlyWarns(t *testing.T) {
	node := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, `{"contexts":[]}`)
	}))
	defer node.Close()
	dir := t.TempDir()
	trusted, fifo := filepath.Join(dir, "ca.crt"), filepath.Join(dir, "pipe")
	require.NoError(t, os.WriteFile(trusted, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: node.Certificate().Raw}), 0o600))
	require.NoError(t, syscall.Mkfifo(fifo, 0o600))

	list := func(clusterCA, systemCA string) (stdout, stderr string) {
		cmd := fastpaca(t, "ls", "--json", "--addr", node.URL+","+node.URL)
		cmd.Env = append(cmd.Environ(), "FASTPACA_CLUSTER_TLS_CA="+clusterCA, "SSL_CERT_FILE="+systemCA)
		var out, errs strings.Builder
		cmd.Stdout, cmd.Stderr = &out, &errs
		require.NoError(t, cmd.Run(), &errs)
		return out.String(), errs.String()
	}
	want, warnings := list(trusted, "")
	require.Empty(t, warnings)
	for _, unreadable := range []string{filepath.Join(dir, "missing"), dir, fifo} {
		got, warnings := list(unreadable, trusted)
		require.Equal(t, want, got)
		require.Equal(t, 1, strings.Count(warnings, "warning: FASTPACA_CLUSTER_TLS_CA"), warnings)
	}
}
