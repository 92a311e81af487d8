package s3

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/archive/conformance"
	"github.com/fastpaca/context-store/archive/testserver"
)

// The library resends a PUT whose response was lost, and then gets 412 for its own write.
func TestManifestKeepsItsConditionAfterALostResponse(t *testing.T) {
	_, cfg := migrated(t)
	gate := testserver.NewGate(t, server.Addr())
	cfg.Endpoint = "http://" + gate.Addr()
	s := open(t, cfg)
	require.NoError(t, s.Prepare(t.Context()))
	ids := contextsOf(5, 2)
	conformance.Put(t, s, rowsOf(ids, 1))

	var writes, unconditional atomic.Int32
	gate.Set(func(w http.ResponseWriter, r *http.Request, next func()) bool {
		if r.Method != http.MethodPut || !strings.HasSuffix(r.URL.Path, "/manifest") {
			return false
		}
		if r.Header.Get("If-Match") == "" {
			unconditional.Add(1)
		}
		if writes.Add(1)%2 == 0 {
			return false
		}
		next()
		w.WriteHeader(http.StatusInternalServerError)
		return true
	})
	require.NoError(t, s.PurgeAll(t.Context(), archive.ContextPurge(ids[0], 7)))
	conformance.Put(t, s, rowsOf(ids[1:], 2))
	require.GreaterOrEqual(t, writes.Load(), int32(4))
	require.Zero(t, unconditional.Load())
}

func TestNamedEndpointIsUsedAsWritten(t *testing.T) {
	for _, c := range []struct{ endpoint, region, want string }{
		{"", "eu-west-1", "s3.dualstack.eu-west-1.amazonaws.com"},
		{"https://s3.eu-west-1.amazonaws.com", "eu-west-1", "s3.eu-west-1.amazonaws.com"},
		{"https://s3.eu-west-1.amazonaws.com", "", "s3.eu-west-1.amazonaws.com"},
		{"https://s3.dualstack.eu-west-1.amazonaws.com", "", "s3.dualstack.eu-west-1.amazonaws.com"},
		{"https://s3-fips.us-east-2.amazonaws.com", "", "s3-fips.us-east-2.amazonaws.com"},
		{"https://s3.amazonaws.com", "eu-west-1", "s3.eu-west-1.amazonaws.com"},
	} {
		client, err := newClient(&Config{Bucket: "chats", Endpoint: c.endpoint, Region: c.region, Access: "a", Secret: "s", Tries: 1})
		require.NoError(t, err)
		// No name is resolved, and nothing is sent.
		client.transport.Proxy = nil
		client.transport.DialContext = func(_ context.Context, _, addr string) (net.Conn, error) {
			return nil, errors.New("would dial " + addr)
		}
		_, err = client.exists(t.Context(), "key")
		require.ErrorContains(t, err, "would dial chats."+c.want+":443")
	}
}

func TestFailureOfARoleIsReported(t *testing.T) {
	var broken atomic.Bool
	role := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if broken.Load() {
			w.WriteHeader(http.StatusTooManyRequests)
			return
		}
		fmt.Fprintf(w, `{"AccessKeyId":"a","SecretAccessKey":"s","Expiration":%q}`, time.Now().Add(time.Hour).Format(time.RFC3339))
	}))
	defer role.Close()
	var anonymous atomic.Int32
	bucket := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") == "" {
			anonymous.Add(1)
			w.WriteHeader(http.StatusForbidden)
			return
		}
		w.WriteHeader(http.StatusNoContent)
	}))
	defer bucket.Close()
	// The mock is the only source, whatever the environment has.
	t.Setenv("AWS_CONFIG_FILE", filepath.Join(t.TempDir(), "none"))
	t.Setenv("AWS_SHARED_CREDENTIALS_FILE", filepath.Join(t.TempDir(), "none"))
	t.Setenv("AWS_WEB_IDENTITY_TOKEN_FILE", "")
	t.Setenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "")
	t.Setenv("AWS_CONTAINER_CREDENTIALS_FULL_URI", role.URL)
	c, err := newClient(&Config{Bucket: "chats", Endpoint: bucket.URL, Tries: 1})
	require.NoError(t, err)
	defer c.close()

	broken.Store(true)
	err = c.remove(t.Context(), "key")
	require.ErrorIs(t, err, archive.ErrDenied)
	require.ErrorContains(t, err, "429 Too Many Requests")

	broken.Store(false)
	require.NoError(t, c.remove(t.Context(), "key"))

	broken.Store(true)
	c.regions.opts.Creds.Expire() // time for a refresh
	require.NoError(t, c.remove(t.Context(), "key"))
	require.Zero(t, anonymous.Load())
}
