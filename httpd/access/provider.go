package access

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// anyClient in Provider.Clients accepts the tokens of every application, also those that name none.
const anyClient = "*"

// Provider says which tokens of an identity provider are accepted, and what they allow.
type Provider struct {
	On       bool
	Issuer   string   // "": any
	Audience string   // "": any
	Clients  []string // values of the claim azp, or of client_id in a token without azp; nil: any
	// Claim says where a token names its contexts. "": as tokens of our own do. "ids": a claim with
	// ids. "user=sub": the contexts whose metadata field user has the value of the claim sub.
	Claim string
	// Scopes are those of a token without the claim scopes. With ScopeClaim they are the limit.
	Scopes Scope
	// ScopeClaim replaces the claim scopes with one that holds OAuth scopes, such as "scope".
	ScopeClaim string
	// Prefix limits all its tokens to the contexts whose ids start with it.
	Prefix string
}

// read checks the client of a provider's token, and returns its claims in the form of ours.
func (p *Provider) read(payload []byte) (c claims, err error) {
	var all map[string]any
	if err := decodeClaims(payload, &all); err != nil {
		return c, err
	}
	if err := p.checkClient(all); err != nil {
		return c, err
	}
	if p.Claim == "" {
		err = decodeClaims(payload, &c)
	} else {
		err = p.readContexts(all, &c)
	}
	switch {
	case err != nil:
	case p.ScopeClaim != "":
		c.Scopes, err = p.oauthScopes(all)
	case p.Claim != "" && !asTexts(all["scopes"], &c.Scopes):
		err = errors.New(`the claim "scopes" of the token must be a list of strings`)
	}
	return c, err
}

// checkClient rejects tokens that the provider issued to other applications. OpenID Connect names
// the application in azp; RFC 9068 and Cognito name it in client_id.
func (p *Provider) checkClient(all map[string]any) error {
	if len(p.Clients) == 0 || slices.Contains(p.Clients, anyClient) {
		return nil
	}
	azp, _ := all["azp"].(string)
	id, _ := all["client_id"].(string)
	switch client := cmp.Or(azp, id); {
	case client == "":
		return errors.New(`the token has no claim "azp" or "client_id"; send the access token, not the ID token`)
	case !slices.Contains(p.Clients, client):
		return fmt.Errorf("the token was issued to the client %q, which is not in FASTPACA_JWKS_CLIENTS", client)
	}
	return nil
}

func (p *Provider) readContexts(all map[string]any, c *claims) error {
	field, name, matches := strings.Cut(p.Claim, "=")
	if !matches {
		name = field
	}
	value, ok := findClaim(all, name)
	switch {
	case !ok:
		return fmt.Errorf("the token has no claim %q, which selects its contexts", name)
	case matches:
		c.Metadata = map[string]any{field: value}
	case !asTexts(value, &c.Contexts):
		return fmt.Errorf("the claim %q of the token must be a list of context ids", name)
	}
	return nil
}

// oauthScopes returns the names in p.ScopeClaim that p.Scopes allows. The claim is a list, or a
// string with spaces. The result is not nil, which would mean the default scopes.
func (p *Provider) oauthScopes(all map[string]any) (texts, error) {
	var list texts
	if value, _ := findClaim(all, p.ScopeClaim); !asTexts(value, &list) {
		return nil, fmt.Errorf("the claim %q of the token must be a string or a list of strings", p.ScopeClaim)
	}
	requested := strings.Fields(strings.Join(list, " "))
	granted := texts{}
	for _, name := range p.Scopes.Names() {
		if slices.Contains(requested, name) {
			granted = append(granted, name)
		}
	}
	return granted, nil
}

// findClaim looks up a name such as "o.id", whose dots lead into objects. Names may contain dots
// themselves, as Auth0's "https://example.com/org" does, so the longest name that exists wins.
func findClaim(object map[string]any, name string) (value any, ok bool) {
	if value, ok = object[name]; ok {
		return value, true
	}
	for end := strings.LastIndexByte(name, '.'); end > 0; end = strings.LastIndexByte(name[:end], '.') {
		if inner, isObject := object[name[:end]].(map[string]any); isObject {
			return findClaim(inner, name[end+1:])
		}
	}
	return nil, false
}

// asTexts converts a string, a list of strings or nil, and reports whether value is one of these.
func asTexts(value any, to *texts) bool {
	b, err := json.Marshal(value)
	return err == nil && json.Unmarshal(b, to) == nil
}
