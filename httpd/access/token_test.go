package access

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/stretchr/testify/require"
)

const (
	oldSecret = "an older secret of thirty-two bytes"
	newSecret = "the newer secret of thirty-two bytes"
)

var now = time.Date(2026, 12, 23, 12, 0, 0, 0, time.UTC)

type m = map[string]any

// good returns claims that are taken, with changes.
func good(changes m) m {
	c := m{"contexts": []string{"c"}, "scopes": []string{"read"}, "exp": now.Add(time.Minute).Unix()}
	for name, value := range changes {
		if c[name] = value; value == nil {
			delete(c, name)
		}
	}
	return c
}

func sign(t *testing.T, alg jose.SignatureAlgorithm, key any, c m) string {
	t.Helper()
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: alg, Key: key}, nil)
	require.NoError(t, err)
	payload, err := json.Marshal(c)
	require.NoError(t, err)
	signed, err := signer.Sign(payload)
	require.NoError(t, err)
	text, err := signed.CompactSerialize()
	require.NoError(t, err)
	return text
}

func own(t *testing.T, secret string, c m) string { return sign(t, jose.HS256, []byte(secret), c) }

func TestOwnTokens(t *testing.T) {
	revoked := map[ID]bool{}
	tokens := NewTokens(Config{
		Secrets: []string{newSecret, oldSecret}, Now: func() time.Time { return now }, Revoked: func(id ID) bool { return revoked[id] },
	})
	g, err := tokens.Check(own(t, oldSecret, good(m{"scopes": []string{"append", "draft", "later"}})))
	require.NoError(t, err)
	require.Equal(t, []string{"c"}, g.Contexts)
	require.Equal(t, Append|Draft, g.Scopes)
	g, err = tokens.Check(own(t, newSecret, good(m{"contexts": nil, "metadata": m{"user": "u7", "n": 5, "a": true}, "scopes": nil,
		"exp": float64(now.Unix()) + 0.5, "iat": now.Unix() + 30})))
	require.ErrorIs(t, err, errEnded)
	require.Nil(t, g)
	g, err = tokens.Check(own(t, newSecret, good(m{"contexts": nil, "metadata": m{"user": "u7", "n": 5, "a": true}, "scopes": nil, "iat": now.Unix() + 30})))
	require.NoError(t, err)
	require.Equal(t, []Pair{{"a", "true"}, {"n", "5"}, {"user", "u7"}}, g.Pairs)
	require.Equal(t, View, g.Scopes)

	refused := func(text, why string) {
		t.Helper()
		_, err := tokens.Check(text)
		require.ErrorContains(t, err, why)
	}
	refused("", "neither an API key nor a token")
	refused("a.b.c", "neither an API key nor a token")
	refused(own(t, strings.Repeat("x", MinSecret), good(nil)), "does not match any key")
	refused(own(t, newSecret, good(m{"exp": now.Unix()})), "expired")
	refused(own(t, newSecret, good(m{"exp": now.Add(-time.Second).Unix()})), "expired")
	refused(own(t, newSecret, good(m{"exp": nil})), "no expiry")
	refused(own(t, newSecret, good(m{"exp": now.Add(32 * 24 * time.Hour).Unix()})), "31 days")
	refused(own(t, newSecret, good(m{"nbf": now.Add(2 * time.Minute).Unix()})), "not valid yet")
	refused(own(t, newSecret, good(m{"iat": now.Add(2 * time.Minute).Unix()})), "in the future")
	refused(own(t, newSecret, good(m{"contexts": nil})), "(a filter) is required")
	refused(own(t, newSecret, good(m{"contexts": 7})), "cannot be read")
	refused(own(t, newSecret, good(m{"metadata": m{"user": "u7"}})), "not both")
	refused(own(t, newSecret, good(m{"contexts": nil, "metadata": m{"user": ""}})), "not empty")
	refused(sign(t, jose.HS512, []byte(strings.Repeat(newSecret, 2)), good(nil)), "neither an API key nor a token")

	// Without a signature, in the ways in which that was tried.
	parts := strings.Split(own(t, newSecret, good(nil)), ".")
	for _, alg := range []string{"none", "None", "NONE", ""} {
		head := base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"` + alg + `"}`))
		refused(head+"."+parts[1]+".", "neither an API key nor a token")
		refused(head+"."+parts[1]+"."+parts[2], "neither an API key nor a token")
	}
	refused(parts[0]+"."+parts[1]+".", "does not match any key")

	// A revoked token stays revoked in every spelling of its text.
	text := own(t, newSecret, good(nil))
	g, err = tokens.Check(text)
	require.NoError(t, err)
	revoked[g.ID] = true
	require.True(t, tokens.Over(g))
	refused(text, "revoked")
	refused(text[:len(text)-1]+string(text[len(text)-1]+1), "")
	_, err = tokens.Read(text)
	require.NoError(t, err)
}

func TestSign(t *testing.T) {
	tokens := NewTokens(Config{Secrets: []string{newSecret, oldSecret}, Now: func() time.Time { return now }})
	text, jti, ends, err := tokens.Sign(&Wish{Contexts: []string{"c"}, Scopes: []string{"read", "append"}, Life: time.Hour}, [8]byte{7})
	require.NoError(t, err)
	g, err := tokens.Check(text)
	require.NoError(t, err)
	require.Equal(t, now.Add(time.Hour), ends)
	require.Equal(t, ends.Unix(), g.Ends.Unix())
	require.Equal(t, IDOf(jti), g.ID)
	require.Equal(t, []string{"read", "append"}, g.Scopes.Names())
	require.Equal(t, ends.Unix(), EndOf(jti, now).Unix())
	for _, foreign := range []string{"", "x", "fp-", "fp-zz-1", "fp-ffffffffffff-1", "68f3a1b0-1234-4321-8000-000000000000"} {
		require.Equal(t, now.Add(MaxLife+skew), EndOf(foreign, now), foreign)
	}
	_, err = NewTokens(Config{Secrets: []string{oldSecret}, Now: func() time.Time { return now }}).Check(text)
	require.ErrorIs(t, err, errSignature)
	_, _, _, err = tokens.Sign(&Wish{Contexts: []string{"c"}, Scopes: []string{"write"}}, [8]byte{})
	require.ErrorContains(t, err, `unknown scope "write"`)
}

func TestShare(t *testing.T) {
	tokens := NewTokens(Config{Secrets: []string{newSecret}, Now: func() time.Time { return now }})
	for _, prefix := range []string{"", "shop:"} {
		wish := &Wish{Contexts: []string{"shop:c"}, Metadata: m{"user": "u7"}, Incarnation: "5.0", Prefix: prefix, Life: time.Hour}
		text, _, _, err := tokens.Sign(wish, [8]byte{7})
		require.NoError(t, err)
		g, err := tokens.Check(text)
		require.NoError(t, err)
		require.Equal(t, []any{wish.Contexts, []Pair{{"user", "u7"}}, "5.0", prefix}, []any{g.Contexts, g.Pairs, g.Incarnation, g.Prefix})

		// An older node ignores the claim, and must not find a valid token in the rest.
		payload, _, err := tokens.verify(text)
		require.NoError(t, err)
		var rest m
		require.NoError(t, json.Unmarshal(payload, &rest))
		delete(rest, "fastpaca_share")
		_, err = tokens.Check(own(t, newSecret, rest))
		require.ErrorContains(t, err, "(a filter) is required")
	}

	share := m{"context": "c", "incarnation": "5.0", "metadata": m{"user": "u7"}}
	g, err := tokens.Check(own(t, newSecret, good(m{"contexts": nil, "fastpaca_share": share, "scopes": []string{"view", "send", "generate"}})))
	require.NoError(t, err)
	require.Equal(t, View, g.Scopes)
	for name := range share {
		partial := maps.Clone(share)
		delete(partial, name)
		_, err := tokens.Check(own(t, newSecret, good(m{"contexts": nil, "fastpaca_share": partial})))
		require.ErrorContains(t, err, `"fastpaca_share" requires`)
	}
}

func TestProviderTokens(t *testing.T) {
	rsaKey, err := rsa.GenerateKey(rand.Reader, 2048)
	require.NoError(t, err)
	ecKey, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	set, err := json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{
		{Key: &rsaKey.PublicKey, KeyID: "r", Algorithm: "RS256", Use: "sig"}, {Key: ecKey, KeyID: "e"},
		{Key: []byte(newSecret), KeyID: "s"}, {Key: &rsaKey.PublicKey, KeyID: "enc", Use: "enc"},
	}})
	require.NoError(t, err)
	keys, err := ParseKeys([]byte(strings.Replace(string(set), `{"keys":[`, `{"keys":[{"kty":"LATER"},`, 1)))
	require.NoError(t, err)
	require.Len(t, keys.list, 2)
	cfg := Config{Now: func() time.Time { return now }, Provider: Provider{On: true, Issuer: "https://id.test", Audience: "chat", Claim: "user=sub", Scopes: Read | Append}}
	tokens := NewTokens(cfg)
	claims := m{"iss": "https://id.test", "aud": []string{"other", "chat"}, "sub": "u7", "exp": now.Add(time.Minute).Unix()}
	with := func(name string, value any) m {
		c := m{name: value}
		for name, value := range claims {
			if _, ok := c[name]; !ok {
				c[name] = value
			}
		}
		return c
	}
	byRSA := jose.JSONWebKey{Key: rsaKey, KeyID: "r"}
	_, err = tokens.Check(sign(t, jose.RS256, byRSA, claims))
	require.ErrorIs(t, err, ErrKeysMissing)
	tokens.SetKeys(keys)
	for _, text := range []string{sign(t, jose.RS256, byRSA, claims), sign(t, jose.ES256, ecKey, claims)} {
		g, err := tokens.Check(text)
		require.NoError(t, err)
		require.Equal(t, []Pair{{"user", "u7"}}, g.Pairs)
		require.Equal(t, Read|Append, g.Scopes)
	}
	refused := func(text, why string) {
		t.Helper()
		_, err := tokens.Check(text)
		require.ErrorContains(t, err, why)
	}
	refused(sign(t, jose.RS256, byRSA, with("iss", "https://evil.test")), "issuer")
	refused(sign(t, jose.RS256, byRSA, with("aud", "other")), "audience")
	refused(sign(t, jose.RS256, byRSA, with("sub", "")), "not empty")
	refused(sign(t, jose.RS512, byRSA, claims), "does not match any key") // the key is for RS256
	require.Len(t, tokens.Misses(), 1)

	// The public key is no secret, in whatever form somebody takes it for one.
	der, err := x509.MarshalPKIXPublicKey(&rsaKey.PublicKey)
	require.NoError(t, err)
	cfg.Secrets = []string{newSecret}
	both := NewTokens(cfg)
	both.SetKeys(keys)
	for _, secret := range [][]byte{der, pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: der}), rsaKey.N.Bytes()} {
		text := sign(t, jose.HS256, jose.JSONWebKey{Key: secret, KeyID: "r"}, claims)
		refused(text, "neither an API key nor a token")
		_, err := both.Check(text)
		require.ErrorIs(t, err, errSignature)
	}
	g, err := both.Check(own(t, newSecret, good(nil))) // without issuer and audience
	require.NoError(t, err)
	require.Equal(t, []string{"c"}, g.Contexts)

	for claim, want := range map[string]string{"": "c", "https://id.test/chats": "d"} {
		cfg.Provider.Claim = claim
		tokens = NewTokens(cfg)
		tokens.SetKeys(keys)
		c := with("https://id.test/chats", "d")
		c["contexts"] = []string{"c"}
		g, err := tokens.Check(sign(t, jose.RS256, byRSA, c))
		require.NoError(t, err)
		require.Equal(t, []string{want}, g.Contexts)
	}
	for _, bad := range []string{"", "{}", `{"keys":[]}`, `{"keys":7}`, `{"keys":[{"kty":"oct","k":"AAAA"}]}`, `{"keys":[` + strings.Repeat(`{},`, MaxKeys) + `{}]}`} {
		_, err := ParseKeys([]byte(bad))
		require.Error(t, err, bad)
	}
}
