package sim

import (
	"encoding/binary"
	"fmt"

	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
)

type opKind uint8

const (
	opAppend opKind = iota
	opCompact
	opSummary // through a seq
	opEdit    // of the live view
	opClaim   // of the job to write a summary
	opUsage   // a provider's count
	opPut     // this and those behind it change the context as a whole
	opPatch
	opDelete
	opRestore
	opPurge
	opPurgeMessages
)

// op is one write of a client. Several attempts of it may be under way at once only where it has a key.
type op struct {
	id        uint64
	kind      opKind
	ctx       *modelContext
	texts     []string // of the messages
	guarded   bool
	ifVersion uint64
	key, body uint64 // 0: no key
	lent      bool   // a summary has the same key
	units     bool   // needs state.RulesUnits at least
	forever   bool   // sent until it is answered
	through   uint64 // opSummary: the newest message that it covers
	claim     uint64 // opSummary, opClaim: the claim that the client has, 0 none
	edit      change
	seen      uint64 // opEdit: the version that the client looked at
	seenIn    int    // opEdit, opPurgeMessages: the life that it looked at
	born      uint64 // opPurgeMessages: and its birth
	purges    ring.Range
	purged    *op    // opPurgeMessages: whose messages these are
	create    bool   // opAppend: it makes the context if there is none
	first     uint64 // opAppend: the seq that its first message must get, 0 any
	inserted  int64  // opAppend: the time that its messages bring, as imports do
	set       settings
	cmd       []byte

	told     *told
	entries  []uint64 // log indexes at which it was committed
	answers  []*answer
	sent     int  // attempts
	alike    *op  // the first one with the same command, which has the entries and answers of all
	open     int  // attempts whose outcome is not known yet
	unknown  bool // one attempt ended without an outcome
	answered bool // one attempt got an answer of the state machine
	refused  bool // one attempt was told that nothing was written
}

// encode makes the command.
func (o *op) encode() {
	h := state.AppendHeader{ID: o.ctx.id, Count: len(o.texts), Create: o.create, HasFirstSeq: o.first > 0, FirstSeq: o.first}
	if o.guarded {
		h.HasIfVersion, h.IfVersion = true, o.ifVersion
	}
	if o.key != 0 {
		h.HasKey = true
		binary.LittleEndian.PutUint64(h.Key[:], o.key)
		binary.LittleEndian.PutUint64(h.BodyHash[:], o.body)
	}
	switch o.kind {
	case opPut:
		o.encodePut()
		return
	case opPatch:
		if o.set.guarded {
			o.cmd = state.EncodeGuardedPatch(nil, o.ctx.id, o.metadata(), o.set.ifMeta)
		} else {
			o.cmd = state.EncodePatchMetadata(nil, o.ctx.id, o.metadata())
		}
		return
	case opDelete:
		o.cmd = state.EncodeDelete(nil, o.ctx.id)
		return
	case opRestore:
		o.cmd = state.EncodeRestore(nil, o.ctx.id)
		return
	case opPurge:
		if o.cmd = state.EncodePurge(nil, o.ctx.id); o.guarded {
			o.cmd = state.GuardPurge(o.cmd, o.ifVersion)
		}
		return
	case opPurgeMessages:
		key := [16]byte{}
		binary.LittleEndian.PutUint64(key[:], o.id) // no two commands may be equal
		o.cmd = state.EncodePurgeMessages(nil, o.ctx.id, o.born, key, []ring.Range{o.purges})
		return
	case opClaim:
		o.cmd = state.EncodeClaim(nil, o.ctx.id, o.ttl(), o.claim)
		return
	case opUsage:
		o.cmd = state.EncodeReportUsage(nil, o.ctx.id, o.id, o.id+100)
		return
	case opAppend:
		o.cmd = state.BeginAppend(nil, h)
	case opCompact:
		o.cmd = state.BeginCompact(nil, h)
	case opSummary:
		h.Through, h.Claim = o.through, o.claim
		o.cmd = state.BeginSummarize(nil, h)
	case opEdit:
		o.cmd = o.beginEdit(h)
	}
	const flags = state.FlagNoMetadata | ring.FlagRead | ring.FlagBegins // the facts of a question
	for _, text := range o.texts {
		msg := state.Message{Fields: []byte(fields(text)), Tokens: 1, Flags: flags, InsertedMs: o.inserted}
		if o.inserted > 0 {
			msg.Flags |= state.FlagInserted
		}
		o.cmd = state.AppendMessage(o.cmd, &msg)
	}
}

// encodePut makes a command that sets a policy of modelPolicy.
func (o *op) encodePut() {
	p := o.ctx.policyOf(o)
	put := state.Put{
		ID: o.ctx.id, HasPolicy: true, HasBudget: true, TokenBudget: p.budget,
		HasMetadata: true, Metadata: o.metadata(),
		CreateOnly: o.set.createOnly, HasIfMetadata: o.set.guarded, IfMetadata: o.set.ifMeta, HasTTL: o.set.hasTTL, TTLSeconds: o.set.ttl,
		Policy: state.Policy{Strategy: state.Manual, Config: []byte("{}")},
	}
	switch {
	case p.keep > 0:
		put.HasEstimator, put.Estimator = true, "anthropic"
		put.Policy = state.Policy{Strategy: state.Budget, Limit: uint32(p.keep * state.RatioOne / p.budget), Config: []byte(`{"keep":0.5}`)}
	case p.limit > 0:
		put.Policy = state.Policy{Strategy: state.LastN, Limit: uint32(p.limit), Config: fmt.Appendf(nil, `{"limit":%d}`, p.limit)}
	}
	o.cmd = state.EncodePut(nil, &put)
}

// record returns the op that has the log's entries and answers. Commands that say nothing but an id
// are all alike: nobody can tell whose an entry is.
func (o *op) record() *op {
	if o.alike != nil {
		return o.alike
	}
	return o
}

// rules returns the rules that allow the command.
func (o *op) rules() uint32 {
	switch {
	case o.kind == opPurge && o.guarded:
		return state.RulesKeep
	case o.kind == opPurgeMessages:
		return state.RulesLive
	case o.units:
		return state.RulesUnits
	}
	return state.RulesFirst
}

// hasTwins says whether there may be others with the same command.
func (o *op) hasTwins() bool { return o.kind == opDelete || o.kind == opRestore || o.kind == opPurge }

// ttl is how long a claim lasts, in ms. It is the op's number: no two commands may be equal.
func (o *op) ttl() uint64 { return o.id }

// offTime is where a command carries the time that its leader stamped on it, 8 bytes (shard/command.go).
const offTime = 4

// identity is the hash of a command without its time: whose it is.
func identity(cmd []byte) uint64 {
	return uint64(digest(0).add(cmd[:offTime]).add(cmd[offTime+8:]))
}

// timeOf is the time that an entry carries.
func timeOf(cmd []byte) int64 { return int64(binary.LittleEndian.Uint64(cmd[offTime:])) }
