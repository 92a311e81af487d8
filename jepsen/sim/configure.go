package sim

import (
	"fmt"

	"github.com/fastpaca/context-store/shard/state"
)

// users are the values that metadata have, for lists.
const users = 3

// settings are what a PUT or a PATCH says beyond the policy.
type settings struct {
	user       string // metadata; "": none
	createOnly bool
	guarded    bool // by the version of the metadata
	ifMeta     uint64
	hasTTL     bool
	ttl        uint64
	byBudget   bool // the policy is state.Budget
}

// put creates or configures a context.
func (c *client) put(ctx *modelContext) {
	w := c.w
	o := &op{kind: opPut, ctx: ctx, set: settings{user: fmt.Sprint("u", w.rng.IntN(users))}}
	if w.group(ctx.shard).rules >= state.RulesUnits {
		o.set.byBudget = !ctx.reported() && !ctx.edits() && w.rng.IntN(2) == 0
		o.set.createOnly = w.rng.IntN(4) == 0
		if o.set.guarded = w.rng.IntN(4) == 0; o.set.guarded {
			o.set.ifMeta = ctx.metaVersion
		}
		if o.set.hasTTL = w.swarm.purge > 0 && w.rng.IntN(8) == 0; o.set.hasTTL {
			o.set.ttl = w.rng.Uint64N(4)
		} else if w.swarm.operated {
			o.set.hasTTL, o.set.ttl = true, longTTL
		}
	}
	o.units = o.set.byBudget || o.set.createOnly || o.set.guarded || o.set.hasTTL
	c.write(o)
}

// manage does what people do with conversations as a whole: rename, delete, restore, purge.
func (c *client) manage(ctx *modelContext) {
	w := c.w
	newer := w.group(ctx.shard).rules >= state.RulesUnits
	o := &op{kind: opPatch, ctx: ctx}
	switch r := w.rng.IntN(10); {
	case newer && w.net.chance(w.swarm.purge):
		o.kind = opPurge
		if r < 3 && w.group(ctx.shard).rules >= state.RulesKeep {
			o.guarded, o.ifVersion = true, c.known[ctx.index].version()
		}
	case newer && ctx.deleted && r < 6:
		o.kind = opRestore
	case newer && r == 0:
		o.kind = opDelete
	default:
		if r > 2 {
			o.set.user = fmt.Sprint("u", w.rng.IntN(users))
		}
		if o.set.guarded = newer && r%2 == 0; o.set.guarded {
			o.set.ifMeta = ctx.metaVersion
		}
	}
	o.units = o.set.guarded || o.kind == opPurge || o.kind == opRestore
	c.write(o)
}

// metadata make the command the op's own.
func (o *op) metadata() []byte {
	if o.set.user == "" && o.kind == opPatch {
		return fmt.Appendf(nil, `{"user":null,"op":%d}`, o.id)
	}
	return fmt.Appendf(nil, `{"user":%q,"op":%d}`, o.set.user, o.id)
}

// commitFirst runs a command on an id that no context has.
func (c *modelContext) commitFirst(o *op, index uint64, ms int64, g *truth) (*answer, error) {
	switch {
	case o.kind != opPut && !o.create:
		return &answer{code: state.CodeNotFound}, nil
	case o.guarded && o.ifVersion != 0:
		return &answer{code: state.CodeConflict}, nil
	case o.first > 1:
		return &answer{code: state.CodeSeqConflict}, nil
	case o.set.guarded && o.set.ifMeta != 0:
		return &answer{code: state.CodeConflict, detail: detail{conflict: state.ConflictMetadata}}, nil
	}
	c.from, c.indexAt[0], c.updated, c.born, c.ttl = index, index, ms, ms, o.set.ttl
	a, err := &answer{code: state.CodeOK}, error(nil)
	if o.kind == opPut {
		c.policy, c.user, c.configured = c.policyOf(o), o.set.user, o
	} else {
		a, err = c.commitMessages(o, index, ms, g)
	}
	if a != nil {
		made := *a
		made.detail.created = true
		a = &made
	}
	return a, err
}

// configure runs a PUT, a PATCH, a DELETE or a restore.
func (c *modelContext) configure(o *op, ms int64, rules uint32) *answer {
	a := &answer{code: state.CodeOK, version: c.version()}
	switch {
	case o.kind == opDelete || o.kind == opRestore:
		if c.deleted != (o.kind == opDelete) {
			c.deleted, c.updated = !c.deleted, max(c.updated, ms)
		}
		return a
	case c.deleted:
		return &answer{code: state.CodeTombstoned}
	case o.set.createOnly:
		return &answer{code: state.CodeConflict, detail: detail{conflict: state.ConflictExists}}
	case o.set.guarded && o.set.ifMeta != c.metaVersion:
		return &answer{code: state.CodeConflict, current: c.metaVersion, detail: detail{conflict: state.ConflictMetadata}}
	}
	// Each op has its own metadata, so only a retried PUT changes nothing.
	if o.kind == opPut && o == c.configured && rules >= state.RulesKeep {
		c.renewed = max(c.renewed, ms)
	} else {
		c.updated = max(c.updated, ms)
	}
	c.user, c.configured = o.set.user, o
	if rules >= state.RulesUnits {
		c.metaVersion++
	}
	if o.kind == opPut {
		c.policy = c.policyOf(o)
	}
	if o.set.hasTTL {
		c.ttl = o.set.ttl
	}
	return a
}
