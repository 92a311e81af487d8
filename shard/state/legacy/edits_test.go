package legacy

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/legacy/message"
	"github.com/stretchr/testify/require"
)

// edited is a log whose history is edited, beside a plain list of what the live view should be.
type edited struct {
	t    *testing.T
	rng  *rand.Rand
	l    ring.Log[ext]
	w    ring.Window
	live []liveMsg
	win  []liveMsg // what the window should have; seq 0 is a summary
	pool []string
	s    Selection
}

type liveMsg struct {
	seq    uint64
	text   string
	tokens uint32
}

func newEdited(t *testing.T, rng *rand.Rand, pool []string) *edited {
	return &edited{t: t, rng: rng, pool: pool, w: ring.Window{LiveFrom: 1}}
}

func (e *edited) message() liveMsg {
	return liveMsg{text: e.pool[e.rng.IntN(len(e.pool))], tokens: 1 + e.rng.Uint32N(8)}
}

// commit adds messages to the log as one version and returns the first seq. Without messages the
// version has none.
func (e *edited) commit(msgs []liveMsg, edit func(v *ring.View[ext], first uint64) ring.Window) {
	version, first := nextVersion(&e.l), e.l.Last()+1
	for i := range msgs {
		msgs[i].seq = e.l.Last() + 1
		addFacts(e.t, &e.l, msgs[i], version)
	}
	var v ring.View[ext]
	e.l.Pending(&v)
	e.w = edit(&v, first)
	if len(msgs) > 0 {
		e.l.SealVersion(e.w.LiveFrom, e.w.Used, false)
	}
	e.l.Publish(ring.Header{Version: version, LiveFrom: e.w.LiveFrom, Used: e.w.Used}, nil)
}

func addFacts(t *testing.T, l *ring.Log[ext], m liveMsg, version uint64) {
	var read message.Message
	b := fmt.Appendf(nil, `{"seq":%d,%s,"token_count":%d}`, l.Last()+1, m.text[1:len(m.text)-1], m.tokens)
	require.NoError(t, read.Read(b))
	l.Append(b, AppendFacts(nil, &read, nil), ring.Meta{Tokens: m.tokens, Version: version, Flags: FactsOf(&read)})
}

// step edits the history in some way.
func (e *edited) step() {
	n := len(e.live)
	switch k := e.rng.IntN(10); {
	case k < 4 || n == 0:
		msgs := []liveMsg{e.message(), e.message()}[:1+e.rng.IntN(2)]
		e.commit(msgs, func(v *ring.View[ext], first uint64) ring.Window { return Grow(v, e.w, first, &e.s) })
		e.live, e.win = append(e.live, msgs...), append(e.win, msgs...)
	case k < 7: // replace some, most often the last
		at := map[int]liveMsg{}
		for range 1 + e.rng.IntN(3) {
			at[max(0, n-1-e.rng.IntN(1+e.rng.IntN(n)))] = liveMsg{}
		}
		var msgs []liveMsg
		order := []int{}
		for i := range at {
			order = append(order, i)
		}
		slices.Sort(order)
		for range order {
			msgs = append(msgs, e.message())
		}
		e.commit(msgs, func(v *ring.View[ext], first uint64) ring.Window {
			d := e.w.Edits.Edit()
			for i, pos := range order {
				require.True(e.t, d.Replace(e.live[pos].seq, msgs[i].seq, e.w.LiveFrom))
				require.False(e.t, d.Remove(e.live[pos].seq), "it has gone already")
			}
			return Rewrite(v, e.w, d.Done(), first, &e.s)
		})
		for i, pos := range order {
			e.replaceInWindow(e.live[pos].seq, msgs[i])
			e.live[pos] = msgs[i]
		}
	case k < 8: // remove one
		at := e.rng.IntN(n)
		e.commit(nil, func(v *ring.View[ext], first uint64) ring.Window {
			d := e.w.Edits.Edit()
			require.True(e.t, d.Remove(e.live[at].seq))
			return Rewrite(v, e.w, d.Done(), first, &e.s)
		})
		e.dropFromWindow(e.live[at : at+1])
		e.live = slices.Delete(e.live, at, at+1)
	default: // rewrite the end
		at := max(0, n-1-e.rng.IntN(4))
		msgs := []liveMsg{e.message(), e.message()}[:e.rng.IntN(3)]
		e.commit(msgs, func(v *ring.View[ext], first uint64) ring.Window {
			place, ok := e.w.Edits.Place(e.live[at].seq)
			require.True(e.t, ok)
			d := e.w.Edits.Edit()
			d.Cut(place, first-1)
			return Rewrite(v, e.w, d.Done(), first, &e.s)
		})
		e.dropFromWindow(e.live[at:])
		e.live, e.win = append(e.live[:at], msgs...), append(e.win, msgs...)
	}
}

func (e *edited) dropFromWindow(gone []liveMsg) {
	e.win = slices.DeleteFunc(e.win, func(m liveMsg) bool {
		return m.seq > 0 && slices.ContainsFunc(gone, func(g liveMsg) bool { return g.seq == m.seq })
	})
}

func (e *edited) replaceInWindow(old uint64, m liveMsg) {
	at := slices.IndexFunc(e.win, func(m liveMsg) bool { return m.seq == old })
	if at < 0 {
		return
	}
	summary := slices.IndexFunc(e.win, func(m liveMsg) bool { return m.seq == 0 })
	// Only instructions stand before a summary.
	if at < summary && !strings.Contains(m.text, "system") {
		e.win = slices.Delete(e.win, at, at+1)
		return
	}
	e.win[at] = m
}

// checkPlaces compares the live view with the list, read in each way that there is.
func (e *edited) checkPlaces() {
	edits, last := e.w.Edits, e.l.Last()
	if edits != nil {
		require.True(e.t, edits.Valid(last), "%+v", edits)
	}
	var want, up, down, runs []uint64
	for _, m := range e.live {
		want = append(want, m.seq)
		place, ok := edits.Place(m.seq)
		require.True(e.t, ok)
		require.Equal(e.t, m.seq, edits.Shown(place))
	}
	for p := edits.Up(1); p <= last; p = edits.Up(p + 1) {
		up = append(up, edits.Shown(p))
	}
	for p := edits.Down(last); p > 0; p = edits.Down(p - 1) {
		down = append(down, edits.Shown(p))
	}
	slices.Reverse(down)
	for p := edits.Up(1); p <= last; {
		from, to := edits.Run(p, last)
		for seq := from; seq <= to; seq++ {
			runs = append(runs, seq)
		}
		p = edits.Up(p + to + 1 - from)
	}
	require.Equal(e.t, want, up)
	require.Equal(e.t, want, down)
	require.Equal(e.t, want, runs)
	require.Equal(e.t, len(want), edits.Count(1, last))
}

// twin is a log that got the live view as it is, without edits.
func (e *edited) twin() (v ring.View[ext], w ring.Window) {
	var l ring.Log[ext]
	for i, m := range e.live {
		addFacts(e.t, &l, m, uint64(i+1))
		l.SealVersion(1, l.Cum(), false)
	}
	l.Publish(ring.Header{Version: uint64(len(e.live)), LiveFrom: 1, Used: l.Cum()}, nil)
	l.View(&v)
	return v, ring.Window{LiveFrom: 1, Used: l.Cum()}
}

// index returns which messages of the live view a window has.
func (e *edited) index(seqs []uint64) (out []int) {
	for _, seq := range seqs {
		out = append(out, slices.IndexFunc(e.live, func(m liveMsg) bool { return m.seq == seq }))
	}
	return out
}

func messagesOf(v *ring.View[ext], w ring.Window) (seqs []uint64) {
	for m := range ring.Messages(v, w) {
		seqs = append(seqs, m.Seq)
	}
	return seqs
}

func plus(n int, seqs []uint64) (out []int) {
	for _, seq := range seqs {
		out = append(out, int(seq)+n)
	}
	return out
}

// TestEditsAgainstModel: an edited history reads, and is cut to windows, like one that was written
// so in the first place.
func TestEditsAgainstModel(t *testing.T) {
	seeds := 3
	if testing.Short() {
		seeds = 1
	}
	for _, shape := range convtest.Shapes() {
		t.Run(shape, func(t *testing.T) {
			for seed := range uint64(seeds) {
				rng := rand.New(rand.NewPCG(seed, 21))
				e := newEdited(t, rng, convtest.Rich(rng, shape, 3))
				for range 40 {
					e.step()
					e.checkPlaces()
				}
				e.checkWindows(fmt.Sprintf("seed %d", seed))
			}
		})
	}
}

func (e *edited) checkWindows(what string) {
	t := e.t
	var v ring.View[ext]
	e.l.View(&v)
	require.Equal(t, len(e.live), ring.Count(&v, e.w), what)
	tv, tw := e.twin()
	require.Equal(t, tw.Used, e.w.Used, what)
	var a, b Selection
	same := func(what string, got, want ring.Window) {
		t.Helper()
		require.Equal(t, plus(-1, messagesOf(&tv, want)), e.index(messagesOf(&v, got)), what)
		require.Equal(t, want.Used, got.Used, what)
		require.Equal(t, ring.Count(&tv, want), ring.Count(&v, got), what)
	}
	summary := []ring.HeadMsg{}
	for n := range len(e.live) + 1 {
		same(fmt.Sprintf("%s, count %d", what, n), TrimCount(&v, e.w, n, &a), TrimCount(&tv, tw, n, &b))
		if n > 0 {
			through, _ := e.w.Edits.Place(e.live[n-1].seq)
			same(fmt.Sprintf("%s, summary of %d", what, n), Summarize(&v, e.w, through, summary, true, &a), Summarize(&tv, tw, uint64(n), summary, true, &b))
		}
	}
	for n := uint64(1); n < tw.Used; n++ {
		same(fmt.Sprintf("%s, %d tokens", what, n), TrimTokens(&v, e.w, n, &a), TrimTokens(&tv, tw, n, &b))
	}
	covered, want := Covered(&v, e.w, &a), Covered(&tv, tw, &b)
	if want > 0 {
		require.Equal(t, int(want)-1, e.index([]uint64{e.w.Edits.Shown(covered)})[0], what)
	} else {
		require.Zero(t, covered, what)
	}
	skips := func(_ []byte, kind message.Kind) bool { return isTool(kind) || kind == message.KindReasoning }
	got, _ := Strip(&v, e.w, skips, 0, &a)
	bare, _ := Strip(&tv, tw, skips, 0, &b)
	same(what+", stripped", got, bare)
}

// TestEditsOfCutWindows: a window that was cut or summarized before follows each edit, too.
func TestEditsOfCutWindows(t *testing.T) {
	seeds := 100
	if testing.Short() {
		seeds = 20
	}
	pool := []string{
		`{"role":"user","content":"Ask."}`, `{"role":"user","content":"Ask more."}`,
		`{"role":"assistant","content":"Tell."}`, `{"role":"system","content":"Be kind."}`,
	}
	for seed := range uint64(seeds) {
		rng := rand.New(rand.NewPCG(seed, 22))
		e := newEdited(t, rng, pool)
		for i := range 60 {
			what := fmt.Sprintf("seed %d, step %d", seed, i)
			if rng.IntN(5) > 0 || len(e.live) == 0 {
				e.step()
			} else {
				var v ring.View[ext]
				e.l.View(&v)
				if rng.IntN(2) == 0 {
					e.w = TrimCount(&v, e.w, 1+rng.IntN(6), &e.s)
				} else {
					place, _ := e.w.Edits.Place(e.live[rng.IntN(len(e.live))].seq)
					summary := []ring.HeadMsg{{Tokens: 3, JSON: []byte(`{"role":"user","content":"Summary.","token_count":3}`), Flags: ring.FlagRead | ring.FlagBegins}}
					e.w = Summarize(&v, e.w, place, summary, true, &e.s)
				}
				e.l.Publish(ring.Header{Version: v.Version, LiveFrom: e.w.LiveFrom, Used: e.w.Used}, nil)
				e.win = nil
				for m := range ring.Messages(&v, e.w) {
					e.win = append(e.win, liveMsg{seq: m.Seq, tokens: m.Tokens})
				}
			}
			e.checkPlaces()
			var v ring.View[ext]
			e.l.View(&v)
			var seqs []uint64
			used := uint64(0)
			for _, m := range e.win {
				seqs = append(seqs, m.seq)
				used += uint64(m.tokens)
			}
			require.Equal(t, seqs, messagesOf(&v, e.w), what)
			require.Equal(t, used, e.w.Used, what)
			require.Equal(t, len(seqs), ring.Count(&v, e.w), what)
		}
	}
}
