package node

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive/s3"
)

// pipeWith returns a named pipe that is written once.
func pipeWith(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "pipe")
	require.NoError(t, syscall.Mkfifo(path, 0o600))
	go func() { _ = os.WriteFile(path, []byte(text), 0o600) }()
	return path
}

func TestDatabaseURLInAPipeIsReadOnce(t *testing.T) {
	const first = "postgres://u:one@db/x"
	cfg, _, err := loadWith(nil, map[string]string{"DATABASE_URL_FILE": pipeWith(t, first)})
	require.NoError(t, err)
	url, err := cfg.archive.currentURL()
	require.NoError(t, err)
	require.Equal(t, first, url)
}

func TestS3KeyInAPipeIsReadOnce(t *testing.T) {
	var signature atomic.Value
	bucket := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		signature.Store(r.Header.Get("Authorization"))
		w.WriteHeader(http.StatusForbidden)
	}))
	defer bucket.Close()
	for _, name := range []string{"AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"} {
		signature.Store("")
		vars := map[string]string{"AWS_REGION": "us-east-1", "AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "key"}
		vars[name], vars[name+"_FILE"] = "", pipeWith(t, "key")
		cfg := &archiveSettings{adapter: "s3", s3: s3.Config{Endpoint: bucket.URL, Bucket: "bucket"}}
		store, err := openStore(cfg, func(name string) (string, bool) { return vars[name], true })
		require.NoError(t, err)
		_, err = store.Owner(t.Context())
		require.Error(t, err)
		require.Contains(t, signature.Load(), "Credential=key/", name)
	}
}
