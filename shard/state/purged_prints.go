package state

import (
	"cmp"
	"encoding/binary"
	"slices"

	"github.com/fastpaca/context-store/internal/wire"
)

// SealedPrint is the encrypted fingerprint of a purged message, by which the gateway recognizes a
// copy that a client resends. It is opaque here. Its key is in no file of the store, unless that is
// a PrintKey. Exports, forks and the archive do not have it. In a purge of messages and in a snapshot, from RulesTally
// on:
//
//	prints: n u32 | n times (seq u64 | sealed [48])      ascending by seq
type SealedPrint struct {
	Seq    uint64
	Sealed [48]byte
}

const (
	// flagPrints marks a purge of messages with WithPrints. Only appends use its bit otherwise.
	flagPrints = flagFirstSeq

	sealedPrintSize = 8 + len(SealedPrint{}.Sealed)

	// maxPrints bounds the prints of a context. It keeps those with the highest seqs, since the
	// gateway compares a request with only that many messages.
	maxPrints = 10_000
)

// WithPrints extends cmd, a purge of messages, by the prints of some of them. Call it after
// PurgeInSummary and before GuardPurge.
func WithPrints(cmd []byte, prints []SealedPrint) []byte {
	if len(prints) == 0 {
		return cmd
	}
	addFlag(cmd, flagPrints)
	return appendPrints(cmd, prints)
}

// PrintKey is a random key for the prints of one context, in a store that has no lasting secret. It goes
// wherever they go, and is erased with the context.
type PrintKey [32]byte

// WithPrintKey makes cmd, a complete purge of messages, store the key of its prints. It gets ConflictEdited if a
// concurrent purge has stored another one.
func WithPrintKey(cmd []byte, key *PrintKey) []byte {
	return endClause(append(cmd, key[:]...), len(cmd), clausePrintKey)
}

// acceptsPrintKey reports whether the context can have this key, which may be nil.
func (e *Ext) acceptsPrintKey(key []byte) bool {
	return key == nil || e.PrintKey == nil || *e.PrintKey == PrintKey(key)
}

// PrintOf returns the print of a purged message, or nil.
func (e *Ext) PrintOf(seq uint64) *SealedPrint {
	i, found := slices.BinarySearchFunc(e.Prints, SealedPrint{Seq: seq}, comparePrints)
	if !found {
		return nil
	}
	return &e.Prints[i]
}

func comparePrints(a, b SealedPrint) int { return cmp.Compare(a.Seq, b.Seq) }

// withPrints returns Prints with those that it lacks. It does not change Prints.
func (e *Ext) withPrints(added []SealedPrint) []SealedPrint {
	if len(added) == 0 {
		return e.Prints
	}
	all := slices.Concat(e.Prints, added)
	slices.SortStableFunc(all, comparePrints)
	all = slices.CompactFunc(all, func(a, b SealedPrint) bool { return a.Seq == b.Seq })
	return all[max(0, len(all)-maxPrints):]
}

func appendPrints(dst []byte, prints []SealedPrint) []byte {
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(prints)))
	for i := range prints {
		dst = binary.LittleEndian.AppendUint64(dst, prints[i].Seq)
		dst = append(dst, prints[i].Sealed[:]...)
	}
	return dst
}

// decodePrints reads what appendPrints wrote. An invalid list sets r.bad.
func decodePrints(r *wire.Reader) []SealedPrint {
	n := int(r.U32())
	if n == 0 || n > maxPrints || n > len(r.Rest)/sealedPrintSize {
		r.Bad = true
		return nil
	}
	prints := make([]SealedPrint, n)
	previous := uint64(0)
	for i := range prints {
		p := &prints[i]
		p.Seq = r.U64()
		copy(p.Sealed[:], r.Take(len(p.Sealed)))
		r.Bad = r.Bad || p.Seq <= previous
		previous = p.Seq
	}
	return prints
}
