package access

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

const (
	// MaxLife is how long a token may be good for. Revoked tokens are remembered until they end, so
	// none may go on for ever.
	MaxLife = 31 * 24 * time.Hour
	// skew is how far the clock of whoever signs may be ahead.
	skew = time.Minute
	// maxSigned bounds the tokens that Sign makes, in bytes: the head of a request has 8 KiB.
	maxSigned = 6 << 10
	// MinSecret is the shortest secret, in bytes: that of HMAC-SHA256 itself (RFC 7518, 3.2).
	MinSecret = 32
)

// Config is what Tokens are built from.
type Config struct {
	Secrets  []string // of HMAC-SHA256; the first signs, all verify
	Provider Provider
	Now      func() time.Time
	Revoked  func(ID) bool // nil: none is
}

// Tokens checks and signs tokens. All methods may be called from many goroutines.
type Tokens struct {
	cfg  Config
	keys atomic.Pointer[Keys] // of the provider; nil: they are not here yet
	miss chan struct{}        // capacity 1: a token names a key that is not in keys
	// reload is closed when the reload of OfferReload has ended; nil: none is offered.
	reload atomic.Pointer[chan struct{}]
}

// NewTokens returns nil if no token can be good.
func NewTokens(cfg Config) *Tokens {
	if len(cfg.Secrets) == 0 && !cfg.Provider.On {
		return nil
	}
	if cfg.Revoked == nil {
		cfg.Revoked = func(ID) bool { return false }
	}
	return &Tokens{cfg: cfg, miss: make(chan struct{}, 1)}
}

// ID names a token among those that were revoked.
type ID [16]byte

// IDOf returns the ID of a token with this claim jti.
func IDOf(jti string) ID { return idOf("id", []byte(jti)) }

// idOf hashes a name of the token. One without a jti is known by its claims, and not by its text,
// which has other spellings.
func idOf(kind string, b []byte) (id ID) {
	sum := sha256.Sum256(append([]byte(kind+"\x00"), b...))
	copy(id[:], sum[:])
	return id
}

// WhichKey tells the sender of a wrong or missing key which one the server expects.
const WhichKey = "its FASTPACA_API_KEY or one of its named keys, not a model provider's key"

// Why a token is refused. None says anything about contexts.
var (
	ErrKeysMissing = errors.New("the keys of the identity provider have not been loaded yet")
	errForm        = errors.New("the credential is neither an API key nor a token that this Fastpaca server accepts; send " + WhichKey + "; " +
		"tokens are JWTs, signed with HS256 and FASTPACA_TOKEN_SECRET, or by the identity provider")
	errSignature = errors.New("the token's signature does not match any key of this node")
	errEnded     = errors.New("the token has expired; get a new one")
	errNoEnd     = errors.New(`the token has no expiry; set the claim "exp"`)
	errLong      = errors.New("the token is valid for more than 31 days; set an earlier exp")
	errRevoked   = errors.New("the token was revoked")
)

// Check returns what a token allows. The error says why it is refused, and what to change.
func (t *Tokens) Check(text string) (*Grant, error) {
	g, err := t.Read(text)
	if err == nil && t.Over(g) {
		return nil, errRevoked
	}
	return g, err
}

// Over says whether a grant has ended since it was checked.
func (t *Tokens) Over(g *Grant) bool { return !t.cfg.Now().Before(g.Ends) || t.cfg.Revoked(g.ID) }

// Read is Check for a token that may be revoked.
func (t *Tokens) Read(text string) (*Grant, error) {
	payload, own, err := t.verify(text)
	if err != nil {
		return nil, err
	}
	var std jwt.Claims
	if err := json.Unmarshal(payload, &std); err != nil {
		return nil, fmt.Errorf("the claims of the token cannot be read: %w", err)
	}
	g := &Grant{ID: idOf("claims", payload), Subject: std.Subject, Name: std.ID}
	if std.ID != "" {
		g.ID = IDOf(std.ID)
	}
	want := jwt.Expected{Time: t.cfg.Now()}
	if !own {
		want.Issuer = t.cfg.Provider.Issuer
		if t.cfg.Provider.Audience != "" {
			want.AnyAudience = jwt.Audience{t.cfg.Provider.Audience}
		}
	}
	switch {
	case std.Expiry == nil:
		return nil, errNoEnd
	case !want.Time.Before(std.Expiry.Time()):
		return nil, errEnded
	case std.Expiry.Time().Sub(want.Time) > MaxLife+skew:
		return nil, errLong
	}
	g.Ends = std.Expiry.Time()
	if err := std.ValidateWithLeeway(want, skew); err != nil {
		return nil, errors.New("the token is rejected: " + strings.TrimPrefix(err.Error(), "go-jose/go-jose/jwt: "))
	}
	return g, t.setClaims(g, payload, own)
}

// verify returns the claims of a token whose signature is good, and whether one of our secrets has
// signed it. A secret verifies HS256 only, and a key of the provider never does.
func (t *Tokens) verify(text string) (payload []byte, own bool, err error) {
	if len(t.cfg.Secrets) > 0 {
		if signed, err := jose.ParseSignedCompact(text, []jose.SignatureAlgorithm{jose.HS256}); err == nil {
			for _, secret := range t.cfg.Secrets {
				if payload, err := signed.Verify([]byte(secret)); err == nil {
					return payload, true, nil
				}
			}
			return nil, true, errSignature
		}
	}
	if !t.cfg.Provider.On {
		return nil, false, errForm
	}
	signed, err := jose.ParseSignedCompact(text, providerAlgorithms)
	if err != nil {
		return nil, false, errForm
	}
	keys := t.keys.Load()
	if keys == nil {
		return nil, false, ErrKeysMissing
	}
	if payload, ok := keys.verify(signed); ok {
		return payload, false, nil
	}
	if payload, ok := t.verifyAfterReload(signed, keys); ok {
		return payload, false, nil
	}
	return nil, false, errSignature
}

// decodeClaims reads a token's payload. Numbers keep their digits.
func decodeClaims(payload []byte, to any) error {
	d := json.NewDecoder(bytes.NewReader(payload))
	d.UseNumber()
	if err := d.Decode(to); err != nil {
		return fmt.Errorf("the claims of the token cannot be read: %w", err)
	}
	return nil
}

// setClaims reads contexts and scopes.
func (t *Tokens) setClaims(g *Grant, payload []byte, own bool) (err error) {
	var c claims
	p := &t.cfg.Provider
	if own {
		err = decodeClaims(payload, &c)
	} else {
		c, err = p.read(payload)
	}
	if err != nil {
		return err
	}
	for _, name := range c.Scopes { // a later version may know more
		s, _ := ParseScopes([]string{name})
		g.Scopes |= s
	}
	if c.Scopes == nil {
		g.Scopes = View
		if !own {
			g.Scopes = p.Scopes
		}
	}
	if own && c.Prefixed != nil {
		g.Prefix, c.Metadata = c.Prefixed.Prefix, c.Prefixed.Metadata
	}
	if !own {
		g.Prefix = p.Prefix
	}
	if c.Share != nil {
		err = g.setShare(c.Share)
	} else {
		err = g.setContexts(c.Contexts, c.Metadata)
	}
	if err != nil {
		return fmt.Errorf("the claims of the token: %w", err)
	}
	return nil
}

// CanSign says whether there is a secret to sign with.
func (t *Tokens) CanSign() bool { return t != nil && len(t.cfg.Secrets) > 0 }

// Wish is what a client asks of a new token.
type Wish struct {
	Contexts []string
	Metadata map[string]any
	Scopes   []string // nil: view
	Life     time.Duration
	Subject  string // the claim sub; may be empty
	Prefix   string // of the key that issues the token; the caller checks Contexts against it
	// Incarnation requests a share of the one context in Contexts, while that has Metadata.
	Incarnation string
}

// Sign makes a token. random makes its id unique. The error says what of the wish cannot be.
func (t *Tokens) Sign(w *Wish, random [8]byte) (text, jti string, ends time.Time, err error) {
	var g Grant
	var share *shareClaim
	if w.Incarnation != "" {
		share = &shareClaim{Context: w.Contexts[0], Incarnation: w.Incarnation, Metadata: w.Metadata}
		err = g.setShare(share)
	} else {
		err = g.setContexts(w.Contexts, w.Metadata)
	}
	if err != nil {
		return "", "", ends, err
	}
	if w.Scopes == nil {
		w.Scopes = View.Names()
	}
	if _, err = ParseScopes(w.Scopes); err != nil {
		return "", "", ends, err
	}
	now := t.cfg.Now().Truncate(time.Second)
	ends = now.Add(w.Life)
	jti = ownID(ends, random)
	c := map[string]any{"jti": jti, "iat": now.Unix(), "exp": ends.Unix(), "scopes": w.Scopes}
	if w.Subject != "" {
		c["sub"] = w.Subject
	}
	if len(w.Contexts) > 0 && w.Prefix != "" { // it keeps the limits of equal subjects apart
		c["prefixed"] = prefixedClaim{Prefix: w.Prefix}
	}
	switch {
	case share != nil:
		c["fastpaca_share"] = share
	case len(w.Contexts) > 0:
		c["contexts"] = w.Contexts
	case w.Prefix != "":
		c["prefixed"] = prefixedClaim{w.Prefix, w.Metadata}
	default:
		c["metadata"] = w.Metadata
	}
	key := jose.SigningKey{Algorithm: jose.HS256, Key: []byte(t.cfg.Secrets[0])}
	signer, err := jose.NewSigner(key, (&jose.SignerOptions{}).WithType("JWT"))
	if err != nil {
		return "", "", ends, err
	}
	text, err = signClaims(signer, c)
	if err == nil && len(text) > maxSigned {
		err = fmt.Errorf(`the token would have %d bytes, and the maximum is %d; list fewer contexts, or use "metadata"`, len(text), maxSigned)
	}
	return text, jti, ends, err
}

// ownPrefix begins the ids of tokens that Sign makes:
//
//	fp-<seconds at which it ends, in hex>-<random, in hex>
//
// So a token that is revoked by its id alone need not be remembered for longer.
const ownPrefix = "fp-"

func ownID(ends time.Time, random [8]byte) string {
	return fmt.Sprintf("%s%x-%x", ownPrefix, ends.Unix(), random)
}

// Now returns the time by which tokens are issued and checked.
func (t *Tokens) Now() time.Time { return t.cfg.Now() }

// EndOf returns when a token with this id has ended for certain.
func EndOf(jti string, now time.Time) time.Time {
	latest := now.Add(MaxLife + skew)
	text, ok := strings.CutPrefix(jti, ownPrefix)
	text, _, more := strings.Cut(text, "-")
	seconds, err := strconv.ParseInt(text, 16, 64)
	if ends := time.Unix(seconds, 0); ok && more && err == nil && ends.Before(latest) {
		return ends
	}
	return latest
}

// signClaims encodes claims with encoding/json, because the encoder of go-jose would turn each
// json.Number into a string.
func signClaims(signer jose.Signer, claims map[string]any) (string, error) {
	payload, err := json.Marshal(claims)
	if err != nil {
		return "", err
	}
	signed, err := signer.Sign(payload)
	if err != nil {
		return "", err
	}
	return signed.CompactSerialize()
}
