package sim

import (
	"fmt"
	"strings"

	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// client does one thing after the other, as one connection would: appends with and without guards and keys, compactions,
// reads. It believes what the nodes say about who leads, and sometimes asks somebody else.
type client struct {
	w     *World
	index int
	known []moment // newest version known of each context, for guards
	old   []*op    // keyed ops of the past, to be sent again
	jobs  []job    // summaries that it has claimed, by context
}

func (c *client) next() {
	if c.w.failed != nil || c.w.clientsStop {
		return
	}
	c.w.after(1+c.w.often(c.w.swarm.think), c.act)
}

func (c *client) act() {
	w := c.w
	if c.known == nil {
		c.known, c.jobs = make([]moment, len(w.model.contexts)), make([]job, len(w.model.contexts))
	}
	ctx := w.model.contexts[w.rng.IntN(len(w.model.contexts))]
	r := w.rng.IntN(100)
	switch {
	case !ctx.created() && (r < 70 || !c.mayCreate(ctx)):
		c.put(ctx)
		return
	case !ctx.created():
		c.append(ctx)
		return
	case r < 30:
		if r%3 == 0 {
			w.gatherList() // beside the read, so that a list which waits holds up no client
		}
		if r >= 15 || !c.readSeconded(ctx) {
			c.read(ctx)
		}
		return
	case r < 33 || ctx.deleted && r < 50:
		c.manage(ctx)
		return
	case r < 35 && len(c.old) > 0: // a late repeat
		c.again(c.old[w.rng.IntN(len(c.old))])
		return
	case r >= 96 && w.swarm.purge > 0 && w.group(ctx.shard).rules >= state.RulesLive && c.purgeMessages(ctx):
		return
	case r < 36 && w.rng.IntN(2) == 0:
		c.put(ctx)
		return
	// By the first rules, compactions after one of an empty context do not say what they cover.
	case ctx.edits():
		if r < 60 && w.group(ctx.shard).rules >= state.RulesUnits && c.edit(ctx) {
			return
		}
	case r < 39 && (ctx.last() > 0 || w.group(ctx.shard).rules >= state.RulesUnits):
		c.write(&op{kind: opCompact, ctx: ctx, guarded: true, ifVersion: c.known[ctx.index].version(), texts: []string{fmt.Sprintf("summary of op%d", w.nextOp+1)}})
		return
	case r < 49 && w.group(ctx.shard).rules >= state.RulesUnits:
		c.summarize(ctx)
		return
	}
	c.append(ctx)
}

// mayCreate says whether appends may make the context: with the defaults, whose policy the model
// knows only where nobody reports usage and nobody edits.
func (c *client) mayCreate(ctx *modelContext) bool {
	return c.w.group(ctx.shard).rules >= state.RulesUnits && !ctx.reported() && !ctx.edits()
}

func (c *client) append(ctx *modelContext) {
	w := c.w
	o := &op{kind: opAppend, ctx: ctx}
	o.create = c.mayCreate(ctx) && (!ctx.created() || w.rng.IntN(10) == 0)
	o.units = o.create
	if w.rng.IntN(4) == 0 {
		o.guarded, o.ifVersion = true, c.known[ctx.index].version()
	}
	if w.rng.IntN(4) == 0 {
		o.key, o.body = w.rng.Uint64()|1, w.rng.Uint64()
	}
	if w.rng.IntN(10) == 0 { // a page of an import, or of a copy
		o.first, o.inserted = ctx.last()+1, epochMs-w.rng.Int64N(1e9)
	}
	size := w.rng.IntN(40)
	if w.net.chance(w.swarm.big) {
		size = w.rng.IntN(60 << 10)
	}
	for i := range 1 + w.rng.IntN(3)*w.rng.IntN(2) {
		o.texts = append(o.texts, fmt.Sprintf("op%d-%d %s", w.nextOp+1, i, strings.Repeat("x", size)))
	}
	c.write(o)
}

// target is the node to ask about a shard.
func (c *client) target(group uint32) *machine {
	w := c.w
	start := w.rng.IntN(len(w.machines))
	asked := w.machines[start]
	if w.rng.IntN(10) == 0 || !asked.running() {
		return asked
	}
	if id, _ := asked.node.Leader(group); id != 0 {
		if m := w.machineOf(id); m != nil {
			return m
		}
	}
	return asked
}

func (c *client) write(o *op) {
	c.w.nextOp++
	o.id = c.w.nextOp
	c.w.enter(o)
	if o.key != 0 {
		if c.old = append(c.old, o); len(c.old) > 20 {
			c.old = c.old[1:]
		}
	}
	c.w.count.Writes++
	c.attempt(o, c.target(o.ctx.shard), 0)
	if o.key != 0 && c.w.rng.IntN(5) == 0 {
		c.background(o) // the same at the same time elsewhere
	}
}

// enter makes the op's command, and has the world know it.
func (w *World) enter(o *op) {
	o.encode()
	id := identity(o.cmd)
	if o.hasTwins() && w.ops[id] != nil {
		o.alike = w.ops[id]
	} else {
		w.ops[id] = o
	}
	o.told = o.ctx.history.began(o)
}

// again sends a keyed op of the past once more.
func (c *client) again(o *op) {
	// A clock may have been turned back, so that a claim holds again. In the next life of a context
	// the write would be a new one.
	if o.claim != 0 && o.told.code == state.CodeConflict || len(o.answers) == 0 || o.answers[0].life != o.ctx.life {
		c.next()
		return
	}
	c.w.count.Repeats++
	c.attempt(o, c.target(o.ctx.shard), 0)
}

func (c *client) background(o *op) {
	t := &attempt{c: c, o: o, late: true}
	t.send(c.w.machines[c.w.rng.IntN(len(c.w.machines))])
}

// attempt is one sending of an op.
type attempt struct {
	c     *client
	o     *op
	tries int
	floor uint64 // the entry of this attempt, or of one before it, must be behind this index
	late  bool   // nobody waits any more
	done  bool
}

func (c *client) attempt(o *op, m *machine, tries int) {
	t := &attempt{c: c, o: o, tries: tries}
	t.send(m)
	c.w.after(c.w.swarm.patience/2+c.w.rng.Int64N(c.w.swarm.patience), func() {
		if !t.done && !t.late {
			t.giveUp()
		}
	})
}

func (t *attempt) send(m *machine) {
	w, o := t.c.w, t.o
	t.floor = w.group(o.ctx.shard).acked
	if !m.running() {
		if m.up() { // it hears of it when it goes on: the kernel took it
			o.open++
			m.in(0, func() { t.submit(m) })
			m.orphans = append(m.orphans, t)
			return
		}
		t.done = true
		t.retryOrNext()
		return
	}
	o.open++
	m.orphans = append(m.orphans, t)
	t.submit(m)
}

func (t *attempt) submit(m *machine) {
	t.o.sent++
	if m.node.Rules(t.o.ctx.shard) < t.o.rules() { // as httpd does
		t.answered(m, &state.Result{Code: state.CodeUnavailable})
		return
	}
	r := shard.AcquireRequest()
	r.Cmd = append(r.Cmd[:0], t.o.cmd...)
	life := m.life
	r.Done = func(r *shard.Request) {
		if r.For != nil && r.Result.Conflict == state.ConflictEdited && r.Result.Version == 0 {
			r.Result = state.Result{Code: state.CodeUnavailable} // it is not in the log
		}
		if m.life == life && !t.done {
			t.answered(m, &r.Result)
		}
	}
	if t.o.kind == opEdit {
		if r.For = t.o.planned(m); r.For == nil {
			shard.ReleaseRequest(r)
			t.answered(m, &state.Result{Code: state.CodeUnavailable})
			return
		}
	}
	m.guard("submit", func() { m.node.Submit(t.o.ctx.shard, r) })
	m.wake()
}

// giveUp: the client has waited long enough. The answer may still come, and is checked, but nobody acts on it.
func (t *attempt) giveUp() {
	t.late = true
	t.c.w.count.Unknown++
	if t.o.key != 0 && t.tries < 5 && t.c.w.rng.IntN(2) == 0 {
		t.c.w.count.Repeats++
		t.c.attempt(t.o, t.c.target(t.o.ctx.shard), t.tries+1)
		return
	}
	t.c.next()
}

// lost: the connection broke with the process.
func (t *attempt) lost() {
	if t.done {
		return
	}
	t.done = true
	t.o.open--
	t.o.unknown = true
	if !t.late {
		t.giveUp()
	}
}

func (t *attempt) retryOrNext() {
	switch {
	case t.late:
	case t.tries < 8 && t.c.w.rng.IntN(4) > 0:
		t.c.w.after(t.c.w.between(millisecond, 100*millisecond), func() { t.c.attempt(t.o, t.c.target(t.o.ctx.shard), t.tries+1) })
	default:
		t.c.next()
	}
}

// read asks for a linearizable view: of the leader's state, or of another replica's once that has applied the leader's read
// index, as streams and proxied reads do.
func (c *client) read(ctx *modelContext) {
	w := c.w
	m := c.target(ctx.shard)
	if !m.up() {
		c.next()
		return
	}
	floor, life, over := ctx.seen, m.life, false
	call := ctx.history.began(nil)
	end := func() {
		if !over {
			over = true
			c.next()
		}
	}
	w.after(w.swarm.patience, end)
	if !m.running() { // it hears of it when it goes on: the kernel took it
		m.in(0, func() { c.ask(m, ctx, call, floor, life, &over, end) })
		return
	}
	c.ask(m, ctx, call, floor, life, &over, end)
}

func (c *client) ask(m *machine, ctx *modelContext, call *told, floor moment, life uint64, over *bool, end func()) {
	w := c.w
	m.guard("read", func() {
		m.node.SubmitBarrier(ctx.shard, func(index uint64, code state.Code) {
			switch {
			case m.life != life || *over:
			case code != state.CodeOK:
				w.count.ReadsFailed++
				end()
			case w.rng.IntN(3) == 0:
				c.readElsewhere(w.any(), ctx, call, index, floor, over, end)
			default:
				c.readNow(m, ctx, call, floor)
				end()
			}
		})
	})
	m.wake()
}

// readElsewhere waits until a replica has applied index.
func (c *client) readElsewhere(m *machine, ctx *modelContext, call *told, index uint64, floor moment, over *bool, end func()) {
	switch {
	case *over:
	case !m.running():
		end()
	case m.node.Applied(ctx.shard) >= index:
		c.readNow(m, ctx, call, floor)
		end()
	default:
		c.w.after(3*millisecond, func() { c.readElsewhere(m, ctx, call, index, floor, over, end) })
	}
}

func (c *client) readNow(m *machine, ctx *modelContext, call *told, floor moment) {
	var v state.View
	replica, code := m.node.Replica(ctx.id)
	if code == state.CodeOK {
		replica.View(&v)
	}
	c.readDone(m, ctx, call, floor, &v, code)
}

func (c *client) readDone(m *machine, ctx *modelContext, call *told, floor moment, v *state.View, code state.Code) {
	w := c.w
	var now moment
	switch code {
	case state.CodeOK:
		l := ctx.lifeOf(v)
		if l == nil {
			w.violate("%s shows context %s, born at %d, which never was", m, ctx.id, v.Ext.Born)
			return
		}
		from := uint64(1)
		if v.Last > 5 && w.rng.IntN(20) > 0 {
			from = v.Last - 5
		}
		err := ctx.check(m.node, v, l, from)
		if err == nil {
			err = ctx.checkWindow(v, l)
		}
		if err != nil {
			w.violate("read from %s: %v", m, err)
			return
		}
		now = l.at(v.Version)
	case state.CodeNotFound: // it is purged, or not there yet
		now = moment(ctx.life.number) << 32
	default:
		w.count.ReadsFailed++
		return
	}
	w.count.Reads++
	if now < floor {
		w.violate("stale read: %s shows %s of %s, %s was known when the read arrived", m, now, ctx.id, floor)
		return
	}
	call.code, call.version, call.last = code, v.Version, v.Last
	ctx.history.ended(call)
	if code == state.CodeOK {
		w.saw(ctx, now)
		c.known[ctx.index] = max(c.known[ctx.index], now)
	}
	w.trace("read %d %s %s %d", m.id, ctx.id, code, v.Version)
}

// writeForever sends a keyed write, or a PUT, until it is answered.
func (c *client) writeForever(o *op) {
	w := c.w
	w.nextOp++
	o.id, o.forever = w.nextOp, true
	w.enter(o)
	var again func()
	again = func() {
		if o.answered || w.failed != nil {
			return
		}
		t := &attempt{c: c, o: o, late: true}
		t.send(c.target(o.ctx.shard))
		w.after(500*millisecond, again)
	}
	again()
}
