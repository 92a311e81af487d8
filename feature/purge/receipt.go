package purge

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"strings"

	"github.com/fastpaca/context-store/shard/state"
)

// Receipt describes a request that has purged all its matches. It is not stored: its id encodes it,
// and the shards know the progress. So every node can serve it, and it has nothing of the filter.
//
// It is done when all purges up to throughMs are done, in all shards. Those include purges that no
// longer show in a list but may be of the same user: the ones of an interrupted attempt, single
// purges, and expiries.
type Receipt struct {
	Count     uint64 // of purged contexts
	PurgedMs  int64
	throughMs int64 // 0: no purge was pending
}

// An id is idPrefix and the unpadded base64url of:
//
//	count uvarint | purged uvarint | through uvarint | checksum [8]
//
// The checksum detects typing errors, and ids of another store or from before a restore, which may
// have brought the contexts back. It is not a signature.
const (
	idPrefix      = "purge_"
	checksumBytes = 8
)

// ID returns the id of the receipt in a store.
func (r Receipt) ID(storeID string) string {
	var b []byte
	for _, n := range [...]uint64{r.Count, uint64(r.PurgedMs), uint64(r.throughMs)} {
		b = binary.AppendUvarint(b, n)
	}
	sum := sha256.Sum256(append([]byte(storeID), b...))
	return idPrefix + base64.RawURLEncoding.EncodeToString(append(b, sum[:checksumBytes]...))
}

// ParseID returns the receipt that has an id in a store.
func ParseID(id, storeID string) (r Receipt, ok bool) {
	b, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(id, idPrefix))
	var numbers [3]uint64
	for i := range numbers {
		n, size := binary.Uvarint(b)
		if err != nil || size <= 0 {
			return r, false
		}
		numbers[i], b = n, b[size:]
	}
	r = Receipt{Count: numbers[0], PurgedMs: int64(numbers[1]), throughMs: int64(numbers[2])}
	return r, r.ID(storeID) == id
}

// Query selects the purges that the receipt waits for.
func (r Receipt) Query() state.ErasureQuery { return state.ErasureQuery{ThroughMs: r.throughMs} }

// DoneMs returns when the receipt was done, or 0, given the totals of its Query over all shards.
func (r Receipt) DoneMs(totals state.ErasureTotals) int64 {
	switch {
	case r.throughMs == 0:
		return r.PurgedMs
	case totals.PendingMs == 0:
		return max(r.PurgedMs, totals.DoneMs)
	}
	return 0
}
