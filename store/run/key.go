package run

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"

	"github.com/fastpaca/context-store/internal/jsonscan"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
)

// HashID returns the ring.Key.ID of an id. Lookups trust it, so no client may be able to choose an id
// with the hash of another. Stored keys depend on it.
func HashID(id []byte) uint64 {
	sum := sha256.Sum256(id)
	return max(binary.LittleEndian.Uint64(sum[:]), 1)
}

// KeyOf returns the key of a message.
func KeyOf(message []byte) (k ring.Key) {
	id := state.MessageID(bytes.TrimSuffix(bytes.TrimPrefix(message, []byte{'{'}), []byte{'}'}))
	if id == nil {
		return k
	}
	var room [128]byte
	k.ID = HashID(jsonscan.Text(room[:0], id))
	if mark, isStep := MarkOf(message); isStep {
		k.Step = uint32(mark.Step) + 1
	}
	return k
}

// KeyOfStep is KeyOf for a step. For any other message it is faster, and returns the zero Key.
func KeyOfStep(message []byte) ring.Key {
	if !MayHaveSteps(message) {
		return ring.Key{}
	}
	return KeyOf(message)
}
