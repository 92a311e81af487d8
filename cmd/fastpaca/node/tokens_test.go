package node

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/ops"
	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"
)

func TestTokenSettings(t *testing.T) {
	secret := strings.Repeat("s", 32)
	key := map[string]string{"FASTPACA_API_KEY": "key"}
	s, _, err := loadWith([]string{"--token-secret", secret + "1, " + secret + "2,"}, key)
	require.NoError(t, err)
	require.Equal(t, []string{secret + "1", secret + "2"}, s.tokens.Secrets)
	require.Equal(t, access.View, s.tokens.Provider.Scopes)
	require.False(t, s.tokens.Provider.On)
	s, _, err = loadWith([]string{"--jwks-file", "keys.json", "--jwks-claim", "user=sub", "--jwks-audience", "chat", "--jwks-scopes", "read, append"}, key)
	require.NoError(t, err)
	require.True(t, s.tokens.Provider.On)
	require.Equal(t, access.Read|access.Append, s.tokens.Provider.Scopes)
	f := func(want string, env map[string]string, args ...string) {
		t.Helper()
		_, _, err := loadWith(args, env)
		require.ErrorContains(t, err, want)
	}
	f("openssl rand", key, "--token-secret", "short")
	f("FASTPACA_API_KEY", nil, "--token-secret", secret)
	f("FASTPACA_API_KEY", nil, "--jwks-file", "keys.json")
	f("set one", key, "--jwks-file", "keys.json", "--jwks-url", "https://id.test/keys")
	f("FASTPACA_JWKS_AUDIENCE", key, "--jwks-file", "keys.json", "--jwks-claim", "user=sub")
	f("FASTPACA_JWKS_AUDIENCE", key, "--jwks-issuer", "https://id.test", "--jwks-claim", "user=sub")
	f("FASTPACA_JWKS_CLIENTS", key, "--jwks-issuer", "https://id.test")
	f("user=sub", key, "--jwks-claim", "user=")
	f("https://", key, "--jwks-url", "id.test/keys")
	f("unknown scope", key, "--jwks-scopes", "write")
	f("not an origin", nil, "--allowed-origins", "app.example.com")
}

// provider is an identity provider with one key at a time.
type provider struct {
	t      *testing.T
	key    *ecdsa.PrivateKey
	answer atomic.Pointer[[]byte] // of the server; nil: it is down
}

// renew makes a new key and publishes it.
func (p *provider) renew(id string) {
	var err error
	p.key, err = ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(p.t, err)
	text, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{{Key: &p.key.PublicKey, KeyID: id}}})
	require.NoError(p.t, err)
	p.answer.Store(&text)
}

func (p *provider) ServeHTTP(w http.ResponseWriter, _ *http.Request) {
	if text := p.answer.Load(); text != nil {
		_, _ = w.Write(*text)
		return
	}
	w.WriteHeader(http.StatusServiceUnavailable)
}

func (p *provider) token(id string) string {
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: p.key, KeyID: id}}, nil)
	require.NoError(p.t, err)
	text, err := jwt.Signed(signer).Claims(map[string]any{"contexts": "c", "exp": time.Now().Add(time.Hour).Unix()}).Serialize()
	require.NoError(p.t, err)
	return text
}

// TestKeysOfAProvider follows them through an outage and a change of the key, from a URL and a
// file.
func TestKeysOfAProvider(t *testing.T) {
	p := &provider{t: t}
	server := httptest.NewServer(p)
	defer server.Close()
	for _, name := range []string{"url", "file"} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "keys.json")
			cfg := settings{jwksURL: server.URL}
			if name == "file" {
				cfg = settings{jwksFile: file}
			}
			p.answer.Store(nil)
			tokens := access.NewTokens(access.Config{Now: time.Now, Provider: access.Provider{On: true}})
			var failures atomic.Int64
			k := newKeyReader(&cfg, tokens, func(_ ops.Level, event, _ string, _ ...any) {
				if event == "jwks_failed" {
					failures.Add(1)
				}
			})
			k.every, k.retry = time.Hour, time.Millisecond
			if name == "file" {
				k.every = time.Millisecond
			}
			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan struct{})
			go func() {
				k.run(ctx)
				close(ended)
			}()
			publish := func(id string) {
				p.renew(id)
				require.NoError(t, os.WriteFile(file+".new", *p.answer.Load(), 0o600))
				require.NoError(t, os.Rename(file+".new", file))
			}
			taken := func(text string) func() bool {
				return func() bool {
					_, err := tokens.Check(text)
					return err == nil
				}
			}
			require.Eventually(t, func() bool { return failures.Load() > 0 }, time.Minute, time.Millisecond)
			publish("1")
			first := p.token("1")
			_, err := tokens.Check("x.y.z")
			require.Error(t, err)
			require.Eventually(t, taken(first), time.Minute, time.Millisecond)
			p.answer.Store(nil) // an outage changes nothing
			require.True(t, taken(first)())
			publish("2")
			require.Eventually(t, taken(p.token("2")), time.Minute, time.Millisecond, "a token with a new key has it fetched")
			require.False(t, taken(first)())
			stop()
			<-ended
		})
	}
}

func TestKeysAreBounded(t *testing.T) {
	long := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/away" {
			http.Redirect(w, r, "/", http.StatusFound)
			return
		}
		_, _ = w.Write(make([]byte, maxKeysBytes+1))
	}))
	defer long.Close()
	_, err := fetchKeys(t.Context(), long.URL)
	require.ErrorContains(t, err, "1 MiB")
	_, err = fetchKeys(t.Context(), long.URL+"/away")
	require.ErrorContains(t, err, "302")
}

func TestNewSigningKeyWaitsForOneReload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &provider{t: t}
		p.renew("old")
		tokens := access.NewTokens(access.Config{Now: time.Now, Provider: access.Provider{On: true}})
		var reads, latency atomic.Int64
		k := &keyReader{tokens: tokens, every: keysEvery, retry: keysRetry, say: func(ops.Level, string, string, ...any) {}}
		k.read = func(ctx context.Context) ([]byte, error) {
			reads.Add(1)
			sleep(ctx, time.Duration(latency.Load()), nil)
			return *p.answer.Load(), nil
		}
		go k.run(t.Context())
		check := func(id string, accepted bool, wait time.Duration) {
			t.Helper()
			token, began, results := p.token(id), time.Now(), make(chan error, 10)
			for range cap(results) {
				go func() {
					_, err := tokens.Check(token)
					results <- err
				}()
			}
			for range cap(results) {
				require.Equal(t, accepted, <-results == nil)
			}
			require.Equal(t, wait, time.Since(began))
		}

		time.Sleep(time.Minute)
		latency.Store(int64(time.Second))
		p.renew("new")
		check("new", true, time.Second)

		// During the pause, an unknown key neither waits nor reaches the provider.
		check("unknown", false, 0)
		time.Sleep(keysRetry - time.Millisecond)
		require.EqualValues(t, 2, reads.Load())

		// A provider that hangs delays only unknown keys, and briefly.
		time.Sleep(time.Minute)
		latency.Store(int64(keysWait))
		check("unknown", false, 2*time.Second)
		check("new", true, 0)
	})
}
