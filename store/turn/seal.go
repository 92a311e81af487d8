package turn

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hkdf"
	"crypto/sha256"
	"encoding/binary"
)

// A purge stores the fingerprint of its message, so that a copy is recognized after a restart or
// a failover. Anyone could test guesses against a plain fingerprint, and so recover a PIN from a
// disk or a backup. It is therefore encrypted with a secret that the store never writes.

// sealLabel names the way in which fingerprints are computed. It must change with that, so that
// older ones count as forgotten and not as those of other messages.
const sealLabel = "fastpaca purged fingerprint 1"

// sealedPrintSize is that of one Print before encryption: hash u64 | step u8 | zero u8.
const sealedPrintSize = 10

// Sealed holds two encrypted fingerprints with their nonce and tag.
type Sealed = [2*sealedPrintSize + 28]byte

// Sealer encrypts the fingerprints of purged messages. Any goroutine may use it.
type Sealer struct{ aead cipher.AEAD }

// NewSealer returns nil if the secret is empty.
func NewSealer(secret string) *Sealer {
	if secret == "" {
		return nil
	}
	// These calls fail only for invalid sizes.
	key, _ := hkdf.Key(sha256.New, []byte(secret), nil, sealLabel, 32)
	block, _ := aes.NewCipher(key)
	aead, _ := cipher.NewGCMWithRandomNonce(block)
	return &Sealer{aead}
}

// Seal encrypts the fingerprint of a stored message, and that of the client's version of it, which
// may be blank.
func (s *Sealer) Seal(stored, resent Print) Sealed {
	var plain [2 * sealedPrintSize]byte
	stored.encode(plain[:])
	resent.encode(plain[sealedPrintSize:])
	return Sealed(s.aead.Seal(nil, nil, plain[:], nil))
}

// Open is the inverse of Seal, as far as a purged message is compared. It returns blank prints if
// s is nil or has another secret.
func (s *Sealer) Open(sealed *Sealed) (stored, resent Print) {
	if s == nil {
		return Print{}, Print{}
	}
	plain, err := s.aead.Open(nil, nil, sealed[:], nil)
	if err != nil {
		return Print{}, Print{}
	}
	return decodePrint(plain), decodePrint(plain[sealedPrintSize:])
}

func (p Print) encode(dst []byte) {
	binary.LittleEndian.PutUint64(dst, p.hash)
	if p.step {
		dst[8] = 1
	}
}

func decodePrint(encoded []byte) Print {
	hash := binary.LittleEndian.Uint64(encoded)
	return Print{hash: hash, reply: isReplyHash(hash), step: encoded[8] != 0}
}
