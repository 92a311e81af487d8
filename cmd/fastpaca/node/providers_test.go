package node

import (
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/httpd/access"
	"github.com/fastpaca/context-store/internal/ops"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
	"github.com/stretchr/testify/require"
)

type claims = map[string]any

// sign returns a token with the claims of all maps; later ones win, and nil removes a claim.
func (p *provider) sign(all ...claims) string {
	merged := claims{"exp": time.Now().Add(time.Hour).Unix()}
	for _, c := range all {
		maps.Copy(merged, c)
	}
	maps.DeleteFunc(merged, func(_ string, v any) bool { return v == nil })
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: jose.JSONWebKey{Key: p.key, KeyID: "1"}}, nil)
	require.NoError(p.t, err)
	text, err := jwt.Signed(signer).Claims(merged).Serialize()
	require.NoError(p.t, err)
	return text
}

// startProvider serves keys, and the configuration of the issuer at its URL plus path.
func startProvider(t *testing.T, path string) (p *provider, url string) {
	p = &provider{t: t}
	p.renew("1")
	mux := http.NewServeMux()
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	mux.Handle("/keys", p)
	mux.Handle(strings.TrimSuffix(path, "/")+"/.well-known/jwks.json", p)
	mux.HandleFunc(strings.TrimSuffix(path, "/")+"/.well-known/openid-configuration", func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"issuer":%q,"jwks_uri":%q}`, server.URL+path, server.URL+"/keys")
	})
	return p, server.URL
}

// tokensOf returns the checker of a node with these variables, after it has loaded its keys.
func tokensOf(t *testing.T, env map[string]string) *access.Tokens {
	env["FASTPACA_API_KEY"] = "key"
	cfg, _, err := loadWith(nil, env)
	require.NoError(t, err)
	cfg.tokens.Now = time.Now
	tokens := access.NewTokens(cfg.tokens)
	require.True(t, newKeyReader(&cfg, tokens, func(_ ops.Level, _, _ string, kv ...any) { t.Log(kv...) }).load(t.Context()))
	return tokens
}

// TestProviderRecipes runs the recipes of the manual against a local provider.
func TestProviderRecipes(t *testing.T) {
	page, err := os.ReadFile("../../../docs/identity-providers.md")
	require.NoError(t, err)
	recipes := regexp.MustCompile("(?s)### ([^\n]*)\n.*?```sh\n(FASTPACA_JWKS_ISSUER=(https://[^/\n]*)([^\n]*).*?)```\n\n```json\n(.*?)```").
		FindAllStringSubmatch(string(page), -1)
	require.Len(t, recipes, 5)
	scopes := regexp.MustCompile(`(?m)^FASTPACA_JWKS_SCOPES=(.*)`).FindStringSubmatch(string(page))[1]
	for _, m := range recipes {
		t.Run(m[1], func(t *testing.T) {
			p, url := startProvider(t, m[4])
			env := map[string]string{"FASTPACA_JWKS_SCOPES": scopes}
			for line := range strings.FieldsSeq(strings.ReplaceAll(m[2], m[3], url)) {
				name, value, _ := strings.Cut(line, "=")
				env[name] = value
			}
			var token claims
			require.NoError(t, json.Unmarshal([]byte(strings.ReplaceAll(m[5], m[3], url)), &token))
			tokens := tokensOf(t, env)
			grant, err := tokens.Check(p.sign(token))
			require.NoError(t, err)
			require.Equal(t, []access.Pair{{Name: "user", Value: token["sub"].(string)}}, grant.Pairs)
			require.ElementsMatch(t, strings.Split(scopes, ","), grant.Scopes.Names())
			for _, foreign := range []claims{
				{"iss": "https://other.test"},
				{"aud": "other", "azp": "other", "client_id": "other"},
				{"aud": nil, "azp": nil, "client_id": nil},
			} {
				_, err := tokens.Check(p.sign(token, foreign))
				require.Error(t, err, foreign)
			}
		})
	}
}

func TestProviderClaims(t *testing.T) {
	p, url := startProvider(t, "")
	check := func(settings, token string) string {
		env := map[string]string{"FASTPACA_JWKS_ISSUER": url, "FASTPACA_JWKS_CLIENTS": "*", "FASTPACA_JWKS_SCOPES": "read,append"}
		for setting := range strings.FieldsSeq(settings) {
			name, value, _ := strings.Cut(setting, "=")
			env["FASTPACA_JWKS_"+name] = value
		}
		var c claims
		require.NoError(t, json.Unmarshal([]byte(token), &c))
		g, err := tokensOf(t, env).Check(p.sign(claims{"iss": url, "contexts": "c"}, c))
		if err != nil {
			return err.Error()
		}
		return fmt.Sprint(g.Contexts, g.Pairs, g.Scopes.Names()) + " prefix=" + g.Prefix + "."
	}
	for _, c := range [][3]string{
		{"PREFIX=shop: CLAIM=user=sub", `{"sub":"42"}`, "[{user 42}] [read append] prefix=shop:."},
		{"PREFIX=shop:", `{"prefixed":{"prefix":"bank:"}}`, "prefix=shop:."},
		{"CLAIM=org=o.id", `{"o":{"id":"acme"}}`, "[] [{org acme}] [read append]"},
		{"CLAIM=org=o.id", `{"o.id":"flat","o":{"id":"nested"}}`, "[{org flat}]"},
		{"CLAIM=org=https://a.test/app.org.id", `{"https://a.test/app":{"org":{"id":7}}}`, "[{org 7}]"},
		{"CLAIM=app.chats", `{"app":{"chats":["a","b"]}}`, "[a b] []"},
		{"CLAIM=org=o.id", `{"o":"acme"}`, `no claim "o.id"`},
		{"CLAIM=org=o.id", `{"o":{"id":null}}`, "must be a string"},
		{"CLAIM=org=o", `{"o":{"id":"acme"}}`, "must be a string"},
		{"CLIENTS=web,ios", `{"azp":"ios"}`, "[c] []"},
		{"CLIENTS=web", `{"client_id":"web"}`, "[c] []"},
		{"CLIENTS=web", `{"azp":"other","client_id":"web"}`, `client "other"`},
		{"CLIENTS=web", `{"aud":"web"}`, `no claim "azp" or "client_id"`},
		{"AUDIENCE=web", `{"aud":"other","azp":"web"}`, "audience"},
		{"", `{"scope":"read"}`, "[read append]"},
		{"SCOPE_CLAIM=scope", `{"scope":"openid read draft","scopes":["draft"]}`, "[c] [] [read]"},
		{"SCOPE_CLAIM=realm.roles", `{"realm":{"roles":["append"]}}`, "[c] [] [append]"},
		{"SCOPE_CLAIM=scope", `{}`, "[c] [] []"},
		{"SCOPE_CLAIM=scope", `{"scope":7}`, "must be a string or a list"},
	} {
		require.Contains(t, check(c[0], c[1]), c[2], c)
	}
}

func TestDiscoveryErrors(t *testing.T) {
	_, url := startProvider(t, "/")
	_, err := discoverKeys(t.Context(), url)
	require.ErrorContains(t, err, `the provider's issuer is "`+url+`/"`)
	_, err = discoverKeys(t.Context(), url+"/realms/none")
	require.ErrorContains(t, err, "404 Not Found; check FASTPACA_JWKS_ISSUER")

	for config, want := range map[string]string{
		`<html>`:                       "no OpenID configuration",
		`{"issuer":"https://id.test"}`: "no OpenID configuration",
		`{"issuer":"https://id.test","jwks_uri":"http://id.test/keys"}`: "without TLS",
	} {
		_, err := keysAddress("https://id.test", []byte(config))
		require.ErrorContains(t, err, want)
	}
}

// get returns the status and body of a request with a bearer credential, if there is one.
func get(t *testing.T, url, credential string) (int, string) {
	r, err := http.NewRequest(http.MethodGet, url, nil)
	require.NoError(t, err)
	if credential != "" {
		r.Header.Set("Authorization", "Bearer "+credential)
	}
	resp, err := http.DefaultClient.Do(r)
	require.NoError(t, err)
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(body)
}

func TestLargeProviderToken(t *testing.T) {
	p, url := startProvider(t, "")
	s := startServer(t, t.TempDir(), map[string]string{"FASTPACA_ARCHIVER_ENABLED": "false", "FASTPACA_API_KEY": "key",
		"FASTPACA_JWKS_ISSUER": url, "FASTPACA_JWKS_CLIENTS": "*", "FASTPACA_JWKS_SCOPES": "read,append"})
	s.await("the keys", func() bool { return strings.Contains(s.log.String(), "jwks_loaded") })
	token := func(groups int) string {
		return p.sign(claims{"iss": url, "contexts": "c", "groups": strings.Fields(strings.Repeat(strings.Repeat("g", 36)+" ", groups))})
	}
	send := func(method, path, credential, body string) int {
		r, err := http.NewRequest(method, s.base+"/v1/contexts/c"+path, strings.NewReader(body))
		require.NoError(t, err)
		r.Header = http.Header{"Authorization": {"Bearer " + credential}, "Content-Type": {"application/json"}}
		resp, err := http.DefaultClient.Do(r)
		require.NoError(t, err)
		_, _ = io.Copy(io.Discard, resp.Body)
		require.NoError(t, resp.Body.Close())
		return resp.StatusCode
	}
	require.Equal(t, 201, send("PUT", "", "key", "{}"))
	// One connection alternates between the append fast path and large heads.
	for _, size := range []int{10, 20_000, 65_000} {
		for _, credential := range []string{"key", token(200)} {
			require.Equal(t, 201, send("POST", "/messages", credential, `{"message":{"role":"user","content":"`+strings.Repeat("x ", size/2)+`"}}`))
		}
	}
	status, body := get(t, s.base+"/v1/contexts/c", token(200))
	require.Equal(t, 200, status, body)
	require.Contains(t, body, `"last_seq":6`)
	status, body = get(t, s.base+"/v1/contexts/c", token(700))
	require.Equal(t, 431, status)
	require.Contains(t, body, "32 KiB")
}
