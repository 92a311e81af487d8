package access

import "strings"

// Role is what an API key may do. Each role includes those before it.
type Role uint8

// The roles of API keys. The zero Role may do nothing.
const (
	Reader Role = iota + 1 // read everything, and open streams
	Writer                 // also write, edit, soft delete, fork and issue tokens
	Admin                  // also purge, back up and change the cluster
)

var roleNames = [...]string{Reader: "read", Writer: "write", Admin: "admin"}

// String returns the name of the role in a keys file.
func (r Role) String() string { return roleNames[r] }

// Principal is an authenticated caller: an API key, or the holder of a token. The zero Principal
// may do nothing.
type Principal struct {
	Role   Role   // of a key; zero for a token
	Name   string // of a key
	Prefix string // limits a key or token to the contexts whose ids start with it
	Grant  *Grant // of a token
	// OnBehalfOf is the token whose turn the gateway carries out with this role.
	OnBehalfOf *Grant
	// Context is one id that is covered in addition to those with Prefix. A prefix cannot stand for
	// it: "shop:1" would also cover "shop:12".
	Context string

	hash [32]byte // of a key from a Keyring
}

// Covers reports whether a context id has the principal's prefix, or is its Context.
func (p *Principal) Covers(id []byte) bool {
	if p.Context != "" && string(id) == p.Context {
		return true
	}
	return len(id) >= len(p.Prefix) && string(id[:len(p.Prefix)]) == p.Prefix
}

// Narrow returns the prefix that selects the ids which start with both prefix and the principal's
// own. ok is false if there are none.
func (p *Principal) Narrow(prefix string) (_ string, ok bool) {
	if strings.HasPrefix(prefix, p.Prefix) {
		return prefix, true
	}
	return p.Prefix, strings.HasPrefix(p.Prefix, prefix)
}
