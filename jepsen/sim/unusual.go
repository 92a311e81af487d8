package sim

import (
	"bytes"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/internal/testkit/unusual"
	"github.com/fastpaca/context-store/jepsen/inputs"
	"github.com/fastpaca/context-store/raft"
	"github.com/fastpaca/context-store/shard"
	"github.com/fastpaca/context-store/shard/state"
)

// With Config.Unusual, one more client sends the requests of package unusual to contexts of shard
// 0. The model cannot predict them. Instead a reference, which applies the committed log and never
// restarts, serves the requests and says what each replica must hold.

const (
	unusualShard  = 0
	unusualPrefix = "unusual-"
	// unusualWait is above the nodes' RequestTimeout. It ends the wait for one that has died.
	unusualWait = 3 * second
)

// oddClient is that client.
type oddClient struct {
	w         *World
	reference *inputs.Reference
	contexts  []*oddContext

	waiting *shard.Request // for its command to be committed; nil: none
}

// oddContext is what one context has been after each entry that concerned it.
type oddContext struct {
	id      []byte
	entries []uint64
	states  []string // empty: it does not exist
	// stripped says that it has had the policy skip_parts, under which replicas may differ
	// (docs/limits.md, "Known gaps").
	stripped bool
}

func newOddClient(w *World) *oddClient {
	c := &oddClient{w: w}
	c.reference = inputs.NewReference(unusualShard, c.do)
	return c
}

// run lets the world run until end, and sends requests meanwhile.
func (c *oddClient) run(end int64) {
	w := c.w
	src := unusual.Seeded(w.cfg.Seed)
	var g *unusual.Generator
	for step := 0; w.now < end && w.failed == nil; {
		w.run(min(w.now+20*millisecond, end))
		if w.group(unusualShard).rules < state.NewestRules {
			continue // a node may still run an older build
		}
		if step%inputs.Operations == 0 {
			g = unusual.New(src, c.newContext())
			g.StayInContext()
		}
		step++
		id := g.Step(c.reference.Send)
		read := unusual.Request{Method: http.MethodGet, Path: "/v1/contexts/" + id + "/context" + g.WindowQuery()}
		if status, body := c.reference.Send(read); status >= 500 {
			w.violate("%s: %d %s", read, status, body)
		}
	}
}

// newContext returns an unused id in the shard.
func (c *oddClient) newContext() string {
	for i := 0; ; i++ {
		if id := fmt.Appendf(nil, "%s%d-%d", unusualPrefix, len(c.contexts), i); state.Of(id) == unusualShard {
			c.contexts = append(c.contexts, &oddContext{id: id})
			return string(id)
		}
	}
}

// do gives a command to the leader, once, and lets the world run until its outcome is known.
func (c *oddClient) do(request *shard.Request) {
	w := c.w
	request.Result = state.Result{Code: state.CodeTimeout}
	m := w.leaderOf(unusualShard)
	if m == nil {
		return
	}
	answered := false
	r := shard.AcquireRequest()
	r.Cmd = append(r.Cmd[:0], request.Cmd...)
	r.Done = func(*shard.Request) { answered = true }
	c.waiting = request
	m.guard("unusual", func() { m.node.Submit(unusualShard, r) })
	m.wake()
	for deadline := w.now + unusualWait; !answered && w.now < deadline && w.failed == nil; {
		w.run(w.now + millisecond)
	}
	c.waiting = nil
}

// committed is told of every command of the shard, and reports whether it is one of this client's.
func (c *oddClient) committed(e *raft.Entry) bool {
	res := new(state.Result)
	if c.waiting != nil && identity(c.waiting.Cmd) == identity(e.Data) {
		res = &c.waiting.Result
	}
	if err := c.reference.Apply(e.Index, e.Data, res); err != nil {
		c.w.violate("the reference cannot apply entry %d: %v", e.Index, err)
	}
	id := state.CommandID(e.Data)
	i := slices.IndexFunc(c.contexts, func(ctx *oddContext) bool { return bytes.Equal(ctx.id, id) })
	if i < 0 {
		return false
	}
	ctx, now := c.contexts[i], ""
	var v state.View
	if c.reference.Read(id, &v) {
		now = describeOdd(&v)
		ctx.stripped = ctx.stripped || v.Ext.Config.Policy.Strategy == state.SkipParts
	}
	ctx.entries, ctx.states = append(ctx.entries, e.Index), append(ctx.states, now)
	c.w.count.Unusual++
	return true
}

// describeOdd returns what must be equal on all replicas, whatever they have in memory.
func describeOdd(v *state.View) string {
	text := fmt.Appendf(v.AppendContext(nil), " from %d ", v.LiveFrom)
	if v.Ext.Edits != nil {
		text = v.AppendEdits(text)
	}
	if head := v.Ext.Head; head != nil {
		for _, m := range head.Msgs {
			text = append(text, m.JSON...)
		}
	}
	return string(text)
}

// check compares the replica of m with the reference.
func (c *oddClient) check(m *machine) error {
	applied := m.node.Applied(unusualShard)
	for _, ctx := range c.contexts[max(len(c.contexts)-2, 0):] { // older ones have stopped changing
		replica, code := m.node.Replica(ctx.id)
		if ctx.stripped || code == state.CodeUnavailable {
			continue
		}
		got, want := "", ""
		if code == state.CodeOK {
			var v state.View
			replica.View(&v)
			got = describeOdd(&v)
		}
		if after, _ := slices.BinarySearch(ctx.entries, applied+1); after > 0 {
			want = ctx.states[after-1]
		}
		if got != want {
			return fmt.Errorf("at entry %d, context %s is\n%.2000s\nand must be\n%.2000s", applied, ctx.id, got, want)
		}
	}
	return nil
}

func isUnusual(id string) bool { return strings.HasPrefix(id, unusualPrefix) }
