package sim

import (
	"fmt"
	"slices"

	"github.com/fastpaca/context-store/shard/state"
)

// job is a summary that a client has claimed.
type job struct{ claim, through uint64 }

// modelClaim is who writes the summary of a context. The zero value is nobody.
type modelClaim struct {
	id, through uint64
	until       int64 // ms
}

func (c *modelClaim) holds(id uint64, ms int64) bool { return id != 0 && c.id == id && ms < c.until }

// detail is what answers to summaries and claims say beyond the others.
type detail struct {
	conflict             state.Conflict
	through, claim, last uint64
	until                int64
	created              bool
	purged               int64
}

func detailOf(res *state.Result) detail {
	return detail{res.Conflict, res.Through, res.Claim, res.LastSeq, res.UntilMs, res.Created, res.PurgedMs}
}

// summarize does what workers do that write summaries. Some of them are late with it, and some have
// not asked for the job.
func (c *client) summarize(ctx *modelContext) {
	w, job := c.w, &c.jobs[ctx.index]
	o := &op{kind: opSummary, ctx: ctx, units: true}
	switch r := w.rng.IntN(10); {
	case r < 2 && ctx.reported():
		o.kind = opUsage
	case job.claim != 0 && r < 4: // it takes longer
		o.kind, o.claim = opClaim, job.claim
	case job.claim != 0:
		o.claim, o.through = job.claim, job.through
		if r < 8 { // else it believes later that the job is still its own
			*job = struct{ claim, through uint64 }{}
		}
	case r < 7:
		o.kind = opClaim
	case r == 7 && ctx.covered > 0 && w.group(ctx.shard).rules >= state.RulesKeep:
		// It replaces the current summary.
		o.through, o.guarded, o.ifVersion = ctx.covered, true, c.known[ctx.index].version()
	default:
		o.through = ctx.last() + 2 - w.rng.Uint64N(min(ctx.last(), 20)+2)
	}
	if o.kind == opSummary {
		o.texts = []string{fmt.Sprintf("summary of op%d", w.nextOp+1)}
	}
	// Without the message that it names, a repeat may succeed where the first attempt did not.
	// So may one that is rejected for a purged message, or replaces a summary.
	if o.kind == opSummary && o.through <= ctx.last() && !o.guarded && (o.claim != 0 || w.swarm.purge == 0) {
		o.key, o.body = w.rng.Uint64()|1, w.rng.Uint64()
		if r := w.rng.IntN(4); r == 0 && len(c.old) > 0 { // keys of appends are apart
			if old := c.old[w.rng.IntN(len(c.old))]; old.kind == opAppend && old.ctx == ctx && !old.lent {
				o.key, old.lent = old.key, true
			}
		}
	}
	c.write(o)
}

// keyIn is the op's key among all keys of a context: those of summaries are apart.
func (o *op) keyIn() uint64 {
	if o.kind == opAppend {
		return o.key
	}
	return ^o.key
}

// commitClaim gives the job to whoever asks first, or renews it. It also takes reports of usage.
func (c *modelContext) commitClaim(o *op, index uint64, ms int64) *answer {
	a := &answer{code: state.CodeConflict, version: c.version()}
	until := ms + int64(o.ttl())
	w := c.windowAt[c.version()]
	switch {
	case c.deleted:
		a.code = state.CodeTombstoned
		return a
	case o.kind == opUsage:
		a.code = state.CodeOK
		return a
	case o.claim != 0 && !c.claim.holds(o.claim, ms):
		a.detail.conflict = state.ConflictClaimLost
		return a
	case o.claim != 0:
		c.claim.until = until
	case ms < c.claim.until:
		a.detail.conflict, a.detail.until = state.ConflictClaimed, c.claim.until
		return a
	case c.last() <= max(w.from, c.covered+1): // one message after the summary, or none
		a.detail.conflict, a.detail.through = state.ConflictSummarized, c.covered
		return a
	default:
		c.claim = modelClaim{id: index, through: c.last() - 1, until: until}
	}
	a.code, a.detail = state.CodeOK, detail{claim: c.claim.id, through: c.claim.through, until: until}
	return a
}

// refusal is the answer to a summary that comes too late, or too early, else nil.
func (c *modelContext) refusal(o *op, ms int64, rules uint32) *answer {
	a := &answer{code: state.CodeConflict, version: c.version()}
	switch {
	case o.claim != 0 && !c.claim.holds(o.claim, ms):
		a.detail.conflict = state.ConflictClaimLost
	case o.through < c.covered, o.through == c.covered && !(o.guarded && rules >= state.RulesKeep):
		a.detail.conflict, a.detail.through = state.ConflictSummarized, c.covered
	case o.through > c.last():
		a.code, a.detail.last = state.CodeSeqConflict, c.last()
	case rules >= state.RulesKeep && o.claim == 0 && !o.guarded && c.mayQuotePurged(o.through):
		a.detail.conflict = state.ConflictSummaryLate
	default:
		return nil
	}
	return a
}

// mayQuotePurged reports whether a summary through this seq covers a message that was purged after
// its author could have read it.
func (c *modelContext) mayQuotePurged(through uint64) bool {
	written := 0
	if through >= c.windowAt[c.version()].from {
		written = slices.IndexFunc(c.lastAt, func(last uint64) bool { return last >= through })
	}
	for seq := c.covered + 1; seq <= through; seq++ {
		if c.erasedAt[seq] > uint64(written) {
			return true
		}
	}
	return false
}
