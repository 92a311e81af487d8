package state

import (
	"encoding/binary"

	"github.com/fastpaca/context-store/ring"
)

// Two things renew a TTL without moving updated_at: a put that changes nothing, and an open draft.
// Both set Ext.RenewedMs. From RulesKeep on.

const kindHoldTTL commandKind = 21

// holdMaxMs bounds the time of EncodeHoldTTL.
const holdMaxMs = 3_600_000

// EncodeHoldTTL appends a command that keeps a context from expiring for the next ms. Its body is
// that number as u64.
func EncodeHoldTTL(dst, id []byte, ms uint64) []byte {
	return binary.LittleEndian.AppendUint64(appendHeader(dst, kindHoldTTL, 0, id, 0), ms)
}

// ttlFrom returns the time from which the TTL of a context counts.
func (e *Ext) ttlFrom(h *ring.Header) int64 { return max(h.UpdatedMs, e.RenewedMs) }

// UnusedSince reports whether the context was last written or renewed before a time in Unix ms. That
// is not known of a corrupt one.
func (v *View) UnusedSince(ms int64) bool { return !v.ctx.corrupt && v.Ext.ttlFrom(&v.Header) < ms }

// ExpiresBefore reports whether the TTL of the context ends before a time in Unix ms.
func (v *View) ExpiresBefore(ms int64) bool {
	return v.Ext.TTLSeconds > 0 && expiry(v.Ext.ttlFrom(&v.Header), v.Ext.TTLSeconds) < ms
}

// applyHoldTTL makes no version, and changes nothing that clients see.
func (m *Machine) applyHoldTTL(ctx *Context, res *Result) bool {
	old, h := m.current(ctx, 0)
	res.Version = h.Version
	from := m.cmd.timeMs + int64(m.cmd.ttlMs) - 1000*int64(old.TTLSeconds)
	if old.TTLSeconds > 0 && !old.Tombstoned && from > old.ttlFrom(&h) {
		ext := *old
		ext.RenewedMs = from
		m.publish(ctx, h, old, &ext)
	}
	return false
}

// datePut returns the header after a put that makes ext of old. A put that changes nothing keeps
// updated_at, because applications send one with every request and lists are ordered by it. It
// still renews the TTL. m.view is the context before the put.
func (m *Machine) datePut(h ring.Header, old, ext *Ext) ring.Header {
	if m.cmd.has == 0 && m.cmd.clauses.has(clauseAdopt) { // a read may cause it, and is no use of the context
		return m.view.Header
	}
	same := ext.Config.equal(old.Config) && ext.TTLSeconds == old.TTLSeconds && string(ext.Metadata) == string(old.Metadata)
	if !same || m.rules.Load() < RulesKeep {
		return h
	}
	if ext.TTLSeconds > 0 {
		ext.RenewedMs = old.ttlFrom(&h)
	}
	return m.view.Header
}
