package place

import (
	"encoding/binary"
	"errors"
)

// Recovery is what the cluster knows about its backups, restores and promotions. It is part of the
// map, so nodes that join a restored store inherit it. Encoding:
//
//	| revision u64 | standby u8 | fenced u64 | backup u64 | count u64 | nonce u64 | time u64 |
//	| store id str |
type Recovery struct {
	Revision uint64  // +1 with every change; 0: all of it is empty
	Standby  Standby // why TTL expiry is held and the archive is read-only
	FencedMs int64   // time of the fence that all shards are to have (package state); 0: none
	BackupMs int64   // when the newest complete backup began; 0: there was none
	Mark     Mark
	// StoreID is the id under which the store owns its archive and its backups, if that is not the
	// cluster's id: a restore creates a new cluster for the same store.
	StoreID string
}

// Mark identifies a moment in the life of one copy of a store. A store commits each new mark here
// and then writes it to its archive. So a store that finds a later mark there, or another one with
// the same count, is a copy that has fallen behind.
type Mark struct {
	Count uint64 `json:"count"`
	Nonce uint64 `json:"nonce"`
	Ms    int64  `json:"ms"` // Unix time
}

// Covers reports whether the store that holds m can have written o.
func (m Mark) Covers(o Mark) bool { return o.Count < m.Count || o == m }

// Standby is the reason why a store waits for its promotion.
type Standby uint8

// The reasons.
const (
	Promoted     Standby = iota // it does not wait
	Restored                    // it was created by a restore
	ArchiveAhead                // its archive has writes that it does not have
	Requested                   // a node was started with FASTPACA_STANDBY
)

// String returns the reason as the API spells it.
func (s Standby) String() string {
	return [...]string{"", "restored", "archive_ahead", "requested"}[s]
}

// RecoveryRules are the first rules whose nodes can read a map with a Recovery.
const RecoveryRules = 3

// SetRecovery replaces Map.Recovery, if To is its next revision.
type SetRecovery struct{ To Recovery }

var errRecovery = errors.New("place: the recovery state is out of range")

func (c *SetRecovery) check() error {
	if r := &c.To; r.Revision == 0 || r.Revision > maxID || r.Standby > Requested || len(r.StoreID) > MaxClusterID {
		return errRecovery
	}
	return nil
}

func (c *SetRecovery) append(dst []byte) []byte { return c.To.append(append(dst, kindSetRecovery)) }

func (c *SetRecovery) apply(m *Map) Outcome {
	switch {
	case c.To == m.Recovery:
		return Outcome{}
	case m.Rules < RecoveryRules || c.To.Revision != m.Recovery.Revision+1:
		return Outcome{Result: Conflict}
	}
	m.Recovery = c.To
	m.Version++
	return Outcome{}
}

func (r *Recovery) append(dst []byte) []byte {
	dst = append(binary.LittleEndian.AppendUint64(dst, r.Revision), byte(r.Standby))
	for _, n := range [...]uint64{uint64(r.FencedMs), uint64(r.BackupMs), r.Mark.Count, r.Mark.Nonce, uint64(r.Mark.Ms)} {
		dst = binary.LittleEndian.AppendUint64(dst, n)
	}
	return appendString(dst, r.StoreID)
}

func (r *reader) recovery() Recovery {
	x := Recovery{
		Revision: r.U64(), Standby: Standby(r.U8()), FencedMs: int64(r.U64()), BackupMs: int64(r.U64()),
		Mark: Mark{Count: r.U64(), Nonce: r.U64(), Ms: int64(r.U64())}, StoreID: r.string(),
	}
	if err := (&SetRecovery{To: x}).check(); err != nil {
		r.fail(err)
	}
	return x
}
