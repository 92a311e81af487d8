package legacy

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/ringtest"
	"github.com/fastpaca/context-store/ring"
	"github.com/stretchr/testify/require"
)

// model is a window as a plain list, with the rules written down as directly as possible. It shares no code with the
// window but Part.
type model struct {
	win      []item
	cutCalls bool
}

type item struct {
	seq     uint64
	tokens  uint32
	system  bool
	summary bool
	parts   []ring.Part
	json    string
}

func (i item) has(kind uint8) bool {
	return slices.ContainsFunc(i.parts, func(p ring.Part) bool { return p.Kind == kind })
}

func (m *model) used() (n uint64) {
	for _, i := range m.win {
		n += uint64(i.tokens)
	}
	return n
}

// orphan reports whether message n of list has a result whose call is a message that keep denies; missing is the
// answer where there is no such call.
func orphan(list []item, n int, keep func(i int) bool, missing bool) bool {
	for k, p := range list[n].parts {
		if p.Kind != ring.PartResult {
			continue
		}
		call := -1
		if p.ID != 0 {
			for i := n; i >= 0 && call < 0; i-- {
				if slices.ContainsFunc(list[i].parts, func(q ring.Part) bool { return q.Kind == ring.PartCall && q.ID == p.ID }) {
					call = i
				}
			}
		} else {
			if (item{parts: list[n].parts[:k]}).has(ring.PartCall) {
				call = n
			}
			for i := n - 1; i >= 0 && call < 0; i-- {
				if list[i].has(ring.PartCall) {
					call = i
				}
			}
		}
		switch {
		case call == n:
		case call < 0 && missing, call >= 0 && !keep(call):
			return true
		}
	}
	return false
}

// without returns list without the messages that keep denies and their results, and whether a call was among them.
func without(list []item, keep []bool) (left []item, calls bool) {
	for n, i := range list {
		if keep[n] && orphan(list, n, func(i int) bool { return keep[i] }, false) {
			keep[n] = false
		}
		if keep[n] {
			left = append(left, i)
		} else {
			calls = calls || i.has(ring.PartCall)
		}
	}
	return left, calls
}

func (m *model) append(i item) {
	list := append(slices.Clone(m.win), i)
	if m.cutCalls && orphan(list, len(list)-1, func(int) bool { return true }, true) {
		return
	}
	m.win = list
}

func (m *model) cut(limit int) {
	if len(m.win) <= limit {
		return
	}
	keep := make([]bool, len(m.win))
	for n := range keep {
		keep[n] = n >= len(m.win)-limit
	}
	left, calls := without(m.win, keep)
	m.win, m.cutCalls = left, m.cutCalls || calls
}

func (m *model) replace(msgs []item) {
	m.cutCalls = m.cutCalls || slices.ContainsFunc(m.win, func(i item) bool { return i.has(ring.PartCall) })
	m.win = msgs
}

// rig drives a log and the model side by side, and a second log that is restored from the first one's pages now and
// then and must be equal, byte for byte.
type rig struct {
	t       *testing.T
	rng     *rand.Rand
	log     *ring.Log[ext]
	twin    *ring.Log[ext]
	version uint64
	w       ring.Window
	m       model
	tools   bool
}

func (r *rig) parts() []ring.Part {
	if !r.tools {
		if r.rng.IntN(4) == 0 {
			return []ring.Part{{Tokens: 1}, {Tokens: 2}}
		}
		return nil
	}
	var parts []ring.Part
	for range r.rng.IntN(4) {
		p := ring.Part{Tokens: r.rng.Uint32N(9)}
		if p.Kind = uint8(r.rng.IntN(3)); p.Kind != ring.PartOther && r.rng.IntN(3) > 0 {
			p.ID = 1 + r.rng.Uint64N(6)
		}
		parts = append(parts, p)
	}
	if len(parts) == 1 && parts[0].Kind == ring.PartOther {
		return nil
	}
	return parts
}

func (r *rig) item(seq uint64) item {
	i := item{seq: seq, tokens: r.rng.Uint32N(20), parts: r.parts(), system: r.rng.IntN(6) == 0}
	if r.rng.IntN(4) == 0 {
		i.tokens = 0
	}
	i.json = string(ringtest.Numbered(nil, seq, 40+r.rng.IntN(200)))
	return i
}

func (i item) aux() []byte {
	if len(i.parts) == 0 {
		return nil
	}
	return ring.AppendAux(nil, i.parts)
}

func (i item) flags() (flags uint16) {
	if i.system {
		flags |= ring.FlagSystem
	}
	if i.has(ring.PartCall) {
		flags |= ring.FlagToolCall
	}
	if i.has(ring.PartResult) {
		flags |= ring.FlagToolResult
	}
	return flags
}

func (i item) head() ring.HeadMsg {
	return ring.HeadMsg{Seq: i.seq, Tokens: i.tokens, Flags: i.flags(), JSON: []byte(i.json), Aux: i.aux()}
}

func (r *rig) both(f func(l *ring.Log[ext])) { f(r.log); f(r.twin) }

// appendVersion appends a batch and applies the policy: limit < 0 is none.
func (r *rig) appendVersion(limit int) {
	r.version++
	from := r.log.Last() + 1
	for range 1 + r.rng.IntN(3) {
		i := r.item(r.log.Last() + 1)
		var v ring.View[ext]
		r.log.Pending(&v)
		alone := Orphan(&v, Extend(&v, r.w, from), i.aux())
		before := len(r.m.win)
		r.m.append(i)
		require.Equal(r.t, len(r.m.win) == before, alone)
		r.both(func(l *ring.Log[ext]) {
			l.Append([]byte(i.json), i.aux(), ring.Meta{Tokens: i.tokens, Flags: i.flags(), Version: r.version})
		})
	}
	var v ring.View[ext]
	r.log.Pending(&v)
	r.w = Extend(&v, r.w, from)
	if limit >= 0 {
		r.w = CutNewest(&v, r.w, limit)
		r.m.cut(limit)
	}
	r.both(func(l *ring.Log[ext]) { l.SealVersion(r.w.LiveFrom, r.w.Used, limit >= 0) })
	r.publish()
}

func (r *rig) publish() {
	r.both(func(l *ring.Log[ext]) {
		l.Publish(ring.Header{Version: r.version, LiveFrom: r.w.LiveFrom, Used: r.w.Used, UpdatedMs: int64(r.version)}, &ext{r.version})
	})
}

func (r *rig) compact() {
	var v ring.View[ext]
	r.log.View(&v)
	var msgs []ring.HeadMsg
	var items []item
	for range r.rng.IntN(4) {
		i := r.item(0)
		i.summary = true
		items = append(items, i)
		msgs = append(msgs, i.head())
	}
	r.version++
	r.w = Replace(&v, r.w, msgs)
	r.m.replace(items)
	r.publish()
}

// rewrite turns the whole window into head messages, as skip_parts does.
func (r *rig) rewrite() {
	var v ring.View[ext]
	r.log.View(&v)
	head := ring.Head{CutCalls: r.m.cutCalls}
	if r.w.Head != nil {
		head.Summary, head.SummaryFrom, head.SummaryTo = r.w.Head.Summary, r.w.Head.SummaryFrom, r.w.Head.SummaryTo
	}
	for n := range r.m.win {
		i := &r.m.win[n]
		if r.rng.IntN(2) == 0 {
			i.json += " "
			i.tokens /= 2
		}
		head.Msgs = append(head.Msgs, i.head())
		head.Tokens += uint64(i.tokens)
	}
	r.w = ring.WithHead(ring.Window{LiveFrom: v.Last + 1, Used: head.Tokens}, head)
	r.publish()
}

// reload replaces the twin by one that is restored from its own pages.
func (r *rig) reload() {
	var v ring.View[ext]
	r.twin.View(&v)
	var l ring.Log[ext]
	for i := range v.Pages() {
		require.Equal(r.t, v.Page(i).Len(), len(v.Page(i).Append(nil)))
		require.NoError(r.t, l.RestorePage(v.Page(i)))
	}
	require.NoError(r.t, l.FinishRestore(v.Header, v.Ext))
	r.twin = &l
}

func (r *rig) check() {
	var v ring.View[ext]
	r.log.View(&v)
	r.checkLog(&v)

	require.Equal(r.t, r.m.used(), r.w.Used)
	require.Equal(r.t, len(r.m.win), ring.Count(&v, r.w))
	require.Equal(r.t, r.m.cutCalls, r.w.Head != nil && r.w.Head.CutCalls)
	n := 0
	for msg := range ring.Messages(&v, r.w) {
		require.Equal(r.t, r.m.win[n].head(), msg)
		n++
	}
	for range 3 {
		limit := r.rng.IntN(len(r.m.win) + 2)
		m := model{win: slices.Clone(r.m.win), cutCalls: r.m.cutCalls}
		m.cut(limit)
		w := CutNewest(&v, r.w, limit)
		require.Equal(r.t, m.used(), w.Used)
		require.Equal(r.t, len(m.win), ring.Count(&v, w))
		require.Equal(r.t, m.cutCalls, w.Head != nil && w.Head.CutCalls)
	}
}

// checkLog compares the log with its twin and its own answers with one another.
func (r *rig) checkLog(v *ring.View[ext]) {
	var u ring.View[ext]
	r.twin.View(&u)
	require.Equal(r.t, v.Header, u.Header)
	require.Equal(r.t, v.Ext.n, v.Version)
	require.Equal(r.t, v.Pages(), u.Pages())
	for i := range v.Pages() {
		require.True(r.t, bytes.Equal(v.Page(i).Append(nil), u.Page(i).Append(nil)), "page %d", i)
	}
	if v.Last == 0 {
		return
	}
	from := v.First + r.rng.Uint64N(v.Last-v.First+1)
	to := from + r.rng.Uint64N(v.Last-from+1)
	all := v.AppendMessages(nil, from, to)
	require.NoError(r.t, ringtest.CheckMessages(all, from, to))
	require.Equal(r.t, len(all), v.MessagesLen(from, to))
	var list []string
	for seq := from; seq <= to; seq++ {
		json, aux, meta := v.Message(seq)
		list = append(list, string(json))
		slot := v.Slot(seq)
		require.Equal(r.t, ring.SlotInfo{Seq: seq, Version: meta.Version, Tokens: meta.Tokens, Flags: meta.Flags, Cum: v.Cum(seq), LiveFrom: slot.LiveFrom, Used: slot.Used}, slot)
		require.Equal(r.t, v.Cum(seq)-v.Cum(seq-1), uint64(meta.Tokens))
		require.Equal(r.t, meta.Flags&ring.FlagAux != 0, len(aux) > 0)
		after := v.AfterVersion(meta.Version)
		require.Greater(r.t, after, seq)
		require.True(r.t, after > v.Last || v.Slot(after).Version > meta.Version && v.Slot(after-1).Version == meta.Version)
	}
	require.Equal(r.t, strings.Join(list, ","), string(all))
}

// The log and its windows against the model, for many seeds.
func TestModel(t *testing.T) {
	seeds := 80
	if testing.Short() {
		seeds = 15
	}
	for seed := range uint64(seeds) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := &rig{t: t, rng: rand.New(rand.NewPCG(seed, 7)), log: new(ring.Log[ext]), twin: new(ring.Log[ext]), w: ring.Window{LiveFrom: 1}}
			r.tools = seed%4 != 0
			r.publish()
			for range 60 {
				switch n := r.rng.IntN(20); {
				case n < 13:
					r.appendVersion(-1)
				case n < 15:
					r.appendVersion(r.rng.IntN(20))
				case n == 15:
					r.compact()
				case n == 16 && len(r.m.win) < 30:
					r.rewrite()
				case n == 17:
					r.reload()
				default:
					r.both(func(l *ring.Log[ext]) { l.EvictBefore(min(r.w.LiveFrom, r.log.Last()-min(r.log.Last(), 10))) })
					r.publish()
				}
				r.check()
			}
		})
	}
}

// Orphan reports whether a new message with this aux, not yet in the log, holds a tool result whose call was cut out
// of the window before. Such a message is kept in the log and left out of the window. Extend asks the same question
// for messages that are in the log.
func Orphan[E any](v *ring.View[E], w ring.Window, aux []byte) bool {
	if w.Head == nil || !w.Head.CutCalls {
		return false
	}
	s := ring.NewSpan(&v.Tail, w)
	n := s.Len()
	p := pairing{s: &s, older: lookback{pos: n, prefix: n}}
	return p.add(aux)
}
