package state

import (
	"slices"

	"github.com/fastpaca/context-store/internal/wire"
)

// A draft is an answer while it is written. Its text is in the memory of the shard's leader only
// (package httpd/draft). The state has the two facts that must outlive that leader: drafts that
// were stopped, and those that have become messages, whose keys keyRing has.

// StopsKept bounds the stops of a context. A writer hears of a stop with its next call, so that
// only the newest matter.
const StopsKept = 64

// EncodeStopDraft appends a command that stops the draft with this key, the hash of an
// Idempotency-Key. Messages may still be appended with it. From RulesLive on.
func EncodeStopDraft(dst, id []byte, key [16]byte) []byte {
	return append(appendHeader(dst, kindStopDraft, 0, id, 0), key[:]...)
}

// applyStopDraft notes that a draft was stopped. It is no version of the context.
func (m *Machine) applyStopDraft(ctx *Context, res *Result) bool {
	old, h := m.current(ctx, 0)
	res.Version = h.Version
	if old.Tombstoned {
		res.Code = CodeTombstoned
		return false
	}
	if slices.Contains(old.Stops, m.cmd.key) {
		return false
	}
	kept := old.Stops
	if n := len(kept) + 1 - StopsKept; n > 0 {
		kept = kept[n:]
	}
	ext := *old
	ext.Stops = append(slices.Clone(kept), m.cmd.key)
	m.publish(ctx, h, old, &ext)
	return true
}

// Keyed is what was written under an Idempotency-Key: Count messages from First on. Count is 0 if
// all of them were there already.
type Keyed struct {
	First uint64
	Count int
}

// Keyed returns the append or edit with this key, the hash of an Idempotency-Key, if the context
// remembers one. Any goroutine.
func (c *Context) Keyed(key [16]byte) (k Keyed, ok bool) {
	r := c.keys.Load()
	if r == nil {
		return k, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, kind := range [...]keyKind{keysOfAppends, keysOfEdits} {
		if e := r.find(&key, kind); e != nil {
			return Keyed{First: e.firstSeq &^ editBit, Count: int(e.count)}, true
		}
	}
	return k, false
}

func appendStops(dst []byte, stops [][16]byte) []byte {
	dst = appendMember(dst, moreStops, 16*len(stops))
	for i := range stops {
		dst = append(dst, stops[i][:]...)
	}
	return dst
}

// decodeStops reads what appendStops wrote. A list that cannot be sets r.bad.
func decodeStops(r *wire.Reader) (stops [][16]byte) {
	r.Bad = r.Bad || len(r.Rest) == 0 || len(r.Rest) > 16*StopsKept
	for len(r.Rest) > 0 && !r.Bad {
		stops = append(stops, [16]byte{})
		copy(stops[len(stops)-1][:], r.Take(16))
	}
	return stops
}
