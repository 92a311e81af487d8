package access

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/go-jose/go-jose/v4"
)

const (
	// MaxKeys bounds the keys of a provider. Those that exist publish two to ten.
	MaxKeys = 100
	// triedKeys bounds the signatures that are checked for a token that does not name its key.
	triedKeys = 4
)

// providerAlgorithms are those of identity providers. None has a secret: a public key can never
// pass for one.
var providerAlgorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// Keys are the public keys of an identity provider.
type Keys struct{ list []jose.JSONWebKey }

// ParseKeys reads a JSON Web Key Set (RFC 7517). Keys of other kinds and for other uses are left
// out.
func ParseKeys(text []byte) (*Keys, error) {
	var set struct{ Keys []json.RawMessage }
	if err := json.Unmarshal(text, &set); err != nil {
		return nil, fmt.Errorf("it is not a JSON Web Key Set: %w", err)
	}
	if len(set.Keys) > MaxKeys {
		return nil, fmt.Errorf("it has %d keys, and the maximum is %d", len(set.Keys), MaxKeys)
	}
	k := &Keys{}
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if json.Unmarshal(raw, &key) != nil || key.Use != "" && key.Use != "sig" {
			continue
		}
		if !key.IsPublic() {
			key = key.Public() // that of a symmetric key is nothing
		}
		switch key.Key.(type) {
		case *rsa.PublicKey, *ecdsa.PublicKey, ed25519.PublicKey:
			k.list = append(k.list, key)
		}
	}
	if len(k.list) == 0 {
		return nil, errors.New("it has no public key that can verify a signature")
	}
	return k, nil
}

// verify returns the claims of a token that one of the keys has signed.
func (k *Keys) verify(signed *jose.JSONWebSignature) (payload []byte, ok bool) {
	header := signed.Signatures[0].Header
	tried := 0
	for i := range k.list {
		key := &k.list[i]
		if header.KeyID != "" && key.KeyID != header.KeyID || key.Algorithm != "" && key.Algorithm != header.Algorithm {
			continue
		}
		if payload, err := signed.Verify(key.Key); err == nil {
			return payload, true
		}
		if tried++; tried == triedKeys {
			break
		}
	}
	return nil, false
}

// SetKeys puts keys in the place of the older ones.
func (t *Tokens) SetKeys(k *Keys) { t.keys.Store(k) }

// Misses receives when a token names a key that the provider did not have.
func (t *Tokens) Misses() <-chan struct{} { return t.miss }

// Len returns the number of keys.
func (k *Keys) Len() int { return len(k.list) }
