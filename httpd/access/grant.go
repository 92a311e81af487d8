package access

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"
)

// Scope is a set of things that a token allows.
type Scope uint8

// The scopes. The API key allows more than all of them.
const (
	Read     Scope = 1 << iota // history, window and events
	Append                     // new messages
	Draft                      // answers while they are written
	Send                       // user messages, counted by the server; stop a draft; start a chat
	View                       // the live view and its events, without system messages
	Generate                   // turns through the gateway, which calls a model

	// Untrusted are the scopes that are safe to give to a browser or app. The others are for
	// trusted code.
	Untrusted = Send | View
)

// scopes are the names of the scopes, in the order of their bits.
var scopes = [...]string{"read", "append", "draft", "send", "view", "generate"}

// ParseScopes reads names of scopes.
func ParseScopes(names []string) (s Scope, err error) {
	for _, name := range names {
		i := slices.Index(scopes[:], name)
		if i < 0 {
			return 0, fmt.Errorf("unknown scope %q; supported: view, send, read, append, draft and generate", name)
		}
		s |= 1 << i
	}
	return s, nil
}

// Names returns the names of the scopes in s.
func (s Scope) Names() (names []string) {
	for i, name := range scopes {
		if s&(1<<i) != 0 {
			names = append(names, name)
		}
	}
	return names
}

const (
	// MaxContexts and MaxPairs bound what a token names.
	MaxContexts = 100
	MaxPairs    = 4
)

// Pair is a name and a value that the metadata of a context must have.
type Pair struct{ Name, Value string }

// Grant is what a token allows: some contexts by their ids, all with some metadata, or a share.
type Grant struct {
	Contexts []string
	Pairs    []Pair         // sorted by name; only a share has both Contexts and Pairs
	Prefix   string         // of the ids of all its contexts
	Subject  string         // the claim sub, if there is one
	Metadata map[string]any // Pairs with their JSON types
	Name     string         // the claim jti, if there is one
	Scopes   Scope
	Ends     time.Time
	ID       ID
	// Incarnation is that of the one context of a share.
	Incarnation string
}

// IsShare reports whether g is for one context, which must keep its Incarnation and its Pairs. A share
// has no scope but View.
func (g *Grant) IsShare() bool { return g.Incarnation != "" }

// Holder names whom the token was given to, for limits and the audit log: its subject, or else what
// it is for. A new token for the same user therefore has the same holder.
func (g *Grant) Holder() string {
	if g.Subject != "" {
		return g.Subject
	}
	if len(g.Contexts) == 1 {
		return "context:" + g.Contexts[0]
	}
	if len(g.Contexts) > 1 {
		return fmt.Sprintf("contexts:%x", idOf("contexts", []byte(strings.Join(g.Contexts, "/"))))
	}
	pairs := url.Values{}
	for _, p := range g.Pairs {
		pairs.Set(p.Name, p.Value)
	}
	return "metadata:" + pairs.Encode()
}

// claims are the members of a token that say which contexts it is for, and what it allows there.
type claims struct {
	Contexts texts          `json:"contexts"`
	Metadata map[string]any `json:"metadata"`
	Scopes   texts          `json:"scopes"`
	// Prefixed replaces Metadata in a token of a key with a prefix.
	Prefixed *prefixedClaim `json:"prefixed"`
	// Share replaces Contexts and Metadata. A node that does not know it therefore finds neither, and
	// rejects the token.
	Share *shareClaim `json:"fastpaca_share"`
}

// shareClaim has the three conditions of a share.
type shareClaim struct {
	Context     string         `json:"context"`
	Incarnation string         `json:"incarnation"`
	Metadata    map[string]any `json:"metadata"`
}

// prefixedClaim has the id prefix of a token, and its metadata unless it names contexts.
type prefixedClaim struct {
	Prefix   string         `json:"prefix"`
	Metadata map[string]any `json:"metadata,omitempty"`
}

// texts is a list of strings, or one alone.
type texts []string

// UnmarshalJSON implements json.Unmarshaler.
func (t *texts) UnmarshalJSON(b []byte) error {
	if string(b) == "null" {
		return nil
	}
	var one string
	if json.Unmarshal(b, &one) == nil {
		*t = texts{one}
		return nil
	}
	return json.Unmarshal(b, (*[]string)(t))
}

// setContexts sets the contexts of g, or returns what is wrong with them.
func (g *Grant) setContexts(ids []string, metadata map[string]any) error {
	switch {
	case len(ids) > 0 && len(metadata) > 0:
		return errors.New(`set "contexts" or "metadata", not both`)
	case len(ids) > MaxContexts:
		return fmt.Errorf(`"contexts" has more than %d ids; use "metadata" for many contexts`, MaxContexts)
	case len(metadata) > MaxPairs:
		return fmt.Errorf(`"metadata" has more than %d fields`, MaxPairs)
	case len(ids) == 0 && len(metadata) == 0:
		return errors.New(`either "contexts" (a list of ids) or "metadata" (a filter) is required`)
	case slices.Contains(ids, ""):
		return errors.New(`an id in "contexts" is empty`)
	}
	g.Contexts, g.Metadata = ids, metadata
	for name, value := range metadata {
		text, ok := scalar(value)
		if !ok {
			return fmt.Errorf(`"metadata" field %q must be a string, a number, true or false, and not empty`, name)
		}
		g.Pairs = append(g.Pairs, Pair{name, text})
	}
	slices.SortFunc(g.Pairs, func(a, b Pair) int { return strings.Compare(a.Name, b.Name) })
	return nil
}

// setShare makes g a share, or returns what is wrong with the claim.
func (g *Grant) setShare(c *shareClaim) error {
	if c.Context == "" || c.Incarnation == "" || len(c.Metadata) == 0 {
		return errors.New(`"fastpaca_share" requires "context", "incarnation" and "metadata"`)
	}
	if err := g.setContexts(nil, c.Metadata); err != nil {
		return err
	}
	g.Contexts = []string{c.Context}
	g.Incarnation = c.Incarnation
	g.Scopes &= View
	return nil
}

// scalar returns the text by which lists of contexts find a value. An empty one is none: it would
// match whoever has no name.
func scalar(value any) (text string, ok bool) {
	switch v := value.(type) {
	case string:
		return v, v != ""
	case json.Number:
		return v.String(), true
	case bool:
		return fmt.Sprint(v), true
	}
	return "", false
}
