package access

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"unicode"
	"unicode/utf8"
)

// A keys file has one key on each line. Blank lines and lines that start with # are ignored.
//
//	NAME ROLE [prefix=PREFIX] sha256:HEX
//
// The hash comes last, so that a line that is cut short is invalid instead of more permissive. Keys
// are long random strings, so a plain SHA-256 is enough and costs little on each request.

const (
	// MaxNamedKeys bounds the keys in a file.
	MaxNamedKeys = 10_000
	// maxPrefix leaves room in an id of 255 bytes for the ids that the server generates.
	maxPrefix = 128

	hashLabel   = "sha256:"
	prefixLabel = "prefix="
)

var keyName = regexp.MustCompile(`^[A-Za-z0-9][A-Za-z0-9._@-]{0,63}$`)

// Keyring holds the named API keys. It is safe for concurrent use, and a nil Keyring has no keys.
type Keyring struct {
	byHash  atomic.Pointer[map[[32]byte]Principal]
	tenants atomic.Int64
}

// Find returns the principal of a key. It does not allocate. Its timing depends on the hash of
// secret, which reveals nothing about the keys.
func (k *Keyring) Find(secret []byte) (p Principal, ok bool) {
	if k == nil || len(secret) == 0 {
		return p, false
	}
	return k.find(sha256.Sum256(secret))
}

func (k *Keyring) find(hash [32]byte) (p Principal, ok bool) {
	if keys := k.byHash.Load(); keys != nil {
		p, ok = (*keys)[hash]
	}
	return p, ok
}

// Tenants returns the number of different prefixes among the keys that may write.
func (k *Keyring) Tenants() int {
	if k == nil {
		return 0
	}
	return int(k.tenants.Load())
}

// Withdrawn reports whether p came from Find, and its key has since been removed or lost rights.
func (k *Keyring) Withdrawn(p *Principal) bool {
	if k == nil || p.hash == [32]byte{} {
		return false
	}
	now, ok := k.find(p.hash)
	return !ok || now.Role < p.Role || !strings.HasPrefix(p.Prefix, now.Prefix)
}

// Load replaces all keys with those in the text of a keys file, and returns their number. After an
// error the old keys stay. Errors never quote a line, which may hold a key by mistake.
func (k *Keyring) Load(text []byte) (n int, err error) {
	text = bytes.TrimPrefix(text, []byte("\xef\xbb\xbf"))
	if len(bytes.TrimSpace(text)) == 0 {
		// A file that is being rewritten in place is empty for a moment.
		return 0, errors.New("the file is empty; to have no keys, leave a comment line in it")
	}
	keys, prefixes := map[[32]byte]Principal{}, map[string]bool{}
	lineEnds := strings.NewReplacer("\r\n", "\n", "\r", "\n")
	for i, line := range strings.Split(lineEnds.Replace(string(text)), "\n") {
		fields := strings.Fields(line)
		if len(fields) == 0 || strings.HasPrefix(fields[0], "#") {
			continue
		}
		p, err := parseKeyLine(fields)
		if err != nil {
			return 0, fmt.Errorf("line %d: %w", i+1, err)
		}
		if other, twice := keys[p.hash]; twice {
			return 0, fmt.Errorf("line %d: the key %q has the same hash; list each key once", i+1, other.Name)
		}
		if p.Prefix != "" && p.Role >= Writer {
			prefixes[p.Prefix] = true
		}
		if keys[p.hash] = p; len(keys) > MaxNamedKeys {
			return 0, fmt.Errorf("the file has more than %d keys; use tokens for end users", MaxNamedKeys)
		}
	}
	k.byHash.Store(&keys)
	k.tenants.Store(int64(len(prefixes)))
	return len(keys), nil
}

func parseKeyLine(fields []string) (p Principal, err error) {
	prefix, labelled := "", true
	if len(fields) == 4 {
		prefix, labelled = strings.CutPrefix(fields[2], prefixLabel)
		labelled = labelled && prefix != ""
	}
	if len(fields) < 3 || len(fields) > 4 || !labelled {
		return p, errors.New("write NAME ROLE [prefix=PREFIX] sha256:HEX, as `fastpaca key new` prints it")
	}
	if p, err = newPrincipal(fields[0], fields[1], prefix); err != nil {
		return p, err
	}
	digits, ok := strings.CutPrefix(fields[len(fields)-1], hashLabel)
	hash, err := hex.DecodeString(digits)
	if !ok || err != nil || len(hash) != len(p.hash) {
		return p, errors.New("the last field must be sha256: and the 64 hex digits of the key's hash, never the key itself")
	}
	p.hash = [32]byte(hash)
	return p, nil
}

func newPrincipal(name, role, prefix string) (Principal, error) {
	i := slices.Index(roleNames[:], role)
	switch {
	case !keyName.MatchString(name):
		return Principal{}, errors.New("a name has 1 to 64 letters, digits and . _ @ -, and starts with a letter or digit")
	case i <= 0:
		return Principal{}, errors.New("the role must be read, write or admin")
	}
	return Principal{Name: name, Role: Role(i), Prefix: prefix}, CheckPrefix(prefix)
}

// CheckPrefix returns an error unless context ids can be limited to a prefix.
func CheckPrefix(prefix string) error {
	invalid := func(r rune) bool { return r == '/' || unicode.IsSpace(r) || unicode.IsControl(r) }
	if len(prefix) > maxPrefix || !utf8.ValidString(prefix) || strings.ContainsFunc(prefix, invalid) {
		return fmt.Errorf("a prefix has at most %d bytes of UTF-8, without spaces, control characters or /", maxPrefix)
	}
	return nil
}

// KeyLine returns the line of a keys file for a secret.
func KeyLine(name, role, prefix, secret string) (string, error) {
	if _, err := newPrincipal(name, role, prefix); err != nil {
		return "", err
	}
	if prefix != "" {
		prefix = prefixLabel + prefix + " "
	}
	return fmt.Sprintf("%s %s %s%s%x", name, role, prefix, hashLabel, sha256.Sum256([]byte(secret))), nil
}
