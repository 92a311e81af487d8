package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/stretchr/testify/require"
)

// writeKeys rewrites a keys file in place, with an admin key named "app" for each secret.
func writeKeys(t *testing.T, path string, secrets ...string) {
	text := ""
	for _, secret := range secrets {
		line, err := access.KeyLine("app", "admin", "", secret)
		require.NoError(t, err)
		text += line + "\n"
	}
	require.NoError(t, os.WriteFile(path, []byte(text), 0o600))
}

func TestKeysFileSettings(t *testing.T) {
	s, _, err := loadWith(nil, map[string]string{"FASTPACA_API_KEYS_FILE": "keys", "FASTPACA_TOKEN_SECRET": strings.Repeat("s", 32)})
	require.NoError(t, err)
	require.NotEmpty(t, s.clusterSecret, "or anyone could connect as a node")
	_, _, err = loadWith(nil, map[string]string{"FASTPACA_API_KEYS_FILE": "keys", "FASTPACA_CLUSTER_SEED": "127.0.0.1:1"})
	require.ErrorContains(t, err, "FASTPACA_CLUSTER_SECRET")
	_, err = openKeysFile(filepath.Join(t.TempDir(), "missing"), nil)
	require.ErrorContains(t, err, "FASTPACA_API_KEYS_FILE")
}

func TestBrokenKeysFileKeepsTheKeys(t *testing.T) {
	out := &lockedBuffer{}
	log := ops.NewLogger(out, ops.LevelInfo)
	defer log.Close()
	cfg := &settings{apiKeysFile: filepath.Join(t.TempDir(), "keys")}
	writeKeys(t, cfg.apiKeysFile, "old")
	stop, err := startAccess(t.Context(), cfg, log)
	require.NoError(t, err)
	defer stop()
	await := func(text string, n int) {
		require.Eventually(t, func() bool { return strings.Count(out.String(), text) >= n }, patience, 5*time.Millisecond)
	}
	// The file has not changed, so only the signal can cause a second line.
	require.NoError(t, syscall.Kill(os.Getpid(), syscall.SIGHUP))
	await("api_keys_loaded", 2)
	require.NoError(t, os.WriteFile(cfg.apiKeysFile, []byte("app admin PASTED"), 0o600))
	await("line 1", 1)
	_, ok := cfg.keys.Find([]byte("old"))
	require.True(t, ok)
	require.NotContains(t, out.String(), "PASTED")
}

// TestKeyRotationUnderLoad follows docs/security.md on three nodes. It also waits for an expiry in
// the audit log.
func TestKeyRotationUnderLoad(t *testing.T) {
	var addresses, files []string
	for range 3 {
		ln, err := net.Listen("tcp", "127.0.0.1:0")
		require.NoError(t, err)
		addresses, files = append(addresses, ln.Addr().String()), append(files, filepath.Join(t.TempDir(), "keys"))
		require.NoError(t, ln.Close())
	}
	out := &lockedBuffer{}
	log := ops.NewLogger(out, ops.LevelInfo)
	defer log.Close()
	life, stop := context.WithCancel(t.Context())
	var nodes sync.WaitGroup
	defer nodes.Wait()
	defer stop()
	for i, address := range addresses {
		writeKeys(t, files[i], "old")
		cfg, _, err := loadWith([]string{"--raft-data-dir", t.TempDir(), "--listen", address}, map[string]string{
			"FASTPACA_API_KEYS_FILE": files[i], "FASTPACA_CLUSTER_SEED": strings.Join(addresses, ","), "FASTPACA_CLUSTER_SECRET": "of the cluster",
			"FASTPACA_SHUTDOWN_TIMEOUT_MS": "1000",
		})
		require.NoError(t, err)
		nodes.Go(func() {
			if err := serve(life, &cfg, log); err != nil {
				t.Error(err)
			}
		})
	}
	send := func(node int, key, method, path, body string) error {
		c := &client.Client{Addr: addresses[node], Key: key, NoRetry: true, HTTPClient: http.DefaultClient}
		return c.Do(t.Context(), client.Request{Method: method, Path: path, Body: []byte(body)}, nil)
	}
	await := func(done func() bool) { require.Eventually(t, done, patience, 20*time.Millisecond) }
	for node := range addresses {
		await(func() bool { return statusOf(t, "GET", "http://"+addresses[node]+"/health/ready") == 200 })
		await(func() bool {
			return send(node, "old", "PUT", fmt.Sprint("/v1/contexts/c", node), `{"ttl_seconds":3600}`) == nil
		})
	}
	require.NoError(t, send(0, "old", "PUT", "/v1/contexts/brief", `{"ttl_seconds":1}`))

	var rotated, done atomic.Bool
	var sent, usingNew atomic.Int64
	var load sync.WaitGroup
	for node := range addresses {
		load.Go(func() {
			for i, key := 0, "old"; !done.Load() && i < 100_000; i++ {
				if key == "old" && rotated.Load() {
					key = "new"
					usingNew.Add(1)
				}
				if err := send(node, key, "POST", fmt.Sprint("/v1/contexts/c", i%3, "/messages"), `{"message":{"role":"user","content":"x"}}`); err != nil {
					t.Errorf("node %d, key %s: %v", node, key, err)
				}
				sent.Add(1)
			}
		})
	}
	defer load.Wait()
	defer done.Store(true)
	for node, file := range files {
		writeKeys(t, file, "old", "new")
		await(func() bool { return send(node, "new", "GET", "/v1/cluster", "") == nil })
	}
	rotated.Store(true)
	await(func() bool { return usingNew.Load() == 3 })
	for node, file := range files {
		writeKeys(t, file, "new")
		await(func() bool { return errors.Is(send(node, "old", "GET", "/v1/cluster", ""), client.ErrUnauthorized) })
	}
	done.Store(true)
	t.Log(sent.Load(), "appends")
	await(func() bool { return strings.Contains(out.String(), `"type":"expire","caller":"(node)"`) })
	require.Contains(t, out.String(), `"context_id":"brief"`)
}
