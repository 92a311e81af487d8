package place

import (
	"bytes"
	"crypto/sha256"
	"slices"
)

// The tenants of a cluster share Map.Revoked. So that each can be held to a part of it, the key of
// a tenant's revocation ends with a tag in place of the last bytes of the token's hash:
//
//	| hash of the token [12] | tag of the tenant [4] |
//
// The map and its commands treat such a key as any other.
const tokenBytes = 12

// TenantKey returns the key with which a tenant revokes a token.
func TenantKey(key [16]byte, tenant string) [16]byte {
	tag := sha256.Sum256([]byte(tenant))
	copy(key[tokenBytes:], tag[:])
	return key
}

// IsRevoked reports whether the token with this key was revoked, by a tenant or not.
func (m *Map) IsRevoked(key [16]byte) bool {
	_, found := slices.BinarySearchFunc(m.Revoked, key, func(r Revoked, key [16]byte) int {
		return bytes.Compare(r.Key[:tokenBytes], key[:tokenBytes])
	})
	return found
}

// RevokedBeside counts the other entries of the tenant that has made a TenantKey, without those
// that a Revoke at the time now forgets.
func (m *Map) RevokedBeside(key [16]byte, now uint32) (n int) {
	for _, r := range m.Revoked {
		sameTenant := bytes.Equal(r.Key[tokenBytes:], key[tokenBytes:])
		if sameTenant && r.Key != key && r.keptAt(now) {
			n++
		}
	}
	return n
}

func (r Revoked) keptAt(now uint32) bool { return uint64(r.Ends)+revokedKept >= uint64(now) }
