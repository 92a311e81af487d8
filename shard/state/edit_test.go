package state

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state/legacy"
	"github.com/stretchr/testify/require"
)

// sampleEdits is one edit of each layout, by name.
func sampleEdits() (names []string, cmds [][]byte) {
	id := []byte("support-123")
	hello := clientMessage(`{"id":"m7","role":"user","content":"hi"}`, 7)
	stored := []byte(`{"seq":3,"role":"user","content":"Old.","token_count":2,"metadata":{},"inserted_at":"2025-01-24T12:00:15.120Z"}`)
	for _, c := range []struct {
		name string
		Edit
	}{
		{"replace-and-create", Edit{Seen: 41, Replaces: []uint64{40, 0}}},
		{"remove", Edit{Seen: 41, Removed: []uint64{39, 12}}},
		{"rewrite-guarded-keyed", Edit{
			Seen: 41, Cut: 4, Restores: true, Restored: []StoredMessage{{Seq: 3, JSON: stored}}, Replaces: []uint64{0},
			AppendHeader: AppendHeader{HasIfVersion: true, IfVersion: 41, HasKey: true, Key: [16]byte{1, 2, 3}, BodyHash: [16]byte{15: 9}},
		}},
		{"clear", Edit{Seen: 41, Cut: 1, Restores: true}},
	} {
		c.ID = id
		cmd := BeginEdit(nil, &c.Edit)
		for range c.Replaces {
			cmd = AppendMessage(cmd, hello)
		}
		StampTime(cmd, testTime)
		names, cmds = append(names, c.name), append(cmds, cmd)
	}
	return names, cmds
}

func TestEditsGolden(t *testing.T) {
	names, cmds := sampleEdits()
	goldenCommands(t, "commands_edits.golden", names, cmds)
}

// TestSnapshotOfEditsGolden pins how a snapshot stores a history that was edited.
func TestSnapshotOfEditsGolden(t *testing.T) {
	m := sampleUnitsMachine(t)
	for _, e := range []Edit{
		{Replaces: []uint64{2}}, {Replaces: []uint64{0, 6}}, {Removed: []uint64{4}}, {Replaces: []uint64{9}},
		{Cut: 5, Restores: true, Replaces: []uint64{0}, AppendHeader: AppendHeader{HasKey: true, Key: [16]byte{1}}}, {Replaces: []uint64{7}},
	} {
		e.ID, e.Seen = []byte("units"), 1<<40
		cmd := BeginEdit(nil, &e)
		for range e.Replaces {
			cmd = AppendMessage(cmd, clientMessage(`{"id":"m","role":"user","content":"Hi."}`, 3))
		}
		StampTime(cmd, testTime+int64(m.index))
		var res Result
		require.NoError(t, m.Apply(m.index+1, cmd, &res))
		require.Equal(t, CodeOK, res.Code, "%+v", e)
	}
	x := m.Lookup([]byte("units")).captured().view.Ext
	require.NotEmpty(t, x.Edits.Away)
	require.NotEmpty(t, x.Edits.Moved)
	goldenSnapshot(t, "snapshot_edits.golden", m, "empty", "plain", "compacted", "skipped", "deleted", "units")
}

// editor edits a conversation, beside a plain list of what people should see.
type editor struct {
	*talk
	rng  *rand.Rand
	live []shownMsg
	cur  Cursor
	left uint64 // messages have left memory up to here
	client

	counts func() uint32 // of new messages; nil for small ones
}

func (k *editor) count() uint32 {
	if k.counts != nil {
		return k.counts()
	}
	return 1 + k.rng.Uint32N(20)
}

type shownMsg struct {
	seq  uint64
	text string
}

// edit carries out e with these messages, and brings back older ones where the window needs them.
func (k *editor) edit(e Edit, msgs ...string) *Result {
	k.t.Helper()
	v := k.view()
	e.ID, e.Seen = talkID, v.Version
	if e.Replaces == nil {
		e.Replaces = make([]uint64, len(msgs))
	}
	if e.Cut > 0 && !v.Reaches(e.Cut) {
		e.Restores = true
		room := v.RestoreTokens()
		for place := v.Ext.Edits.Down(e.Cut - 1); place > 0; place = v.Ext.Edits.Down(place - 1) {
			seq := v.Ext.Edits.Shown(place)
			json, _, m := v.Message(seq)
			if uint64(m.Tokens) > room {
				break
			}
			room -= uint64(m.Tokens)
			e.Restored = append([]StoredMessage{{Seq: seq, JSON: json}}, e.Restored...)
		}
	}
	cmd := BeginEdit(nil, &e)
	for _, s := range msgs {
		cmd = AppendMessage(cmd, afterIntake(clientMessage(s, k.count())))
	}
	res := k.apply(withGoneTokens(v, cmd, e.Gone(v), k.stored))
	require.Equal(k.t, CodeOK, res.Code)
	return res
}

// stored is the History of the messages in memory.
func (k *editor) stored(seq uint64) ([]byte, bool) {
	json, _, _ := k.view().Message(seq)
	return json, json != nil
}

func (k *editor) shown(first uint64, msgs []string) (out []shownMsg) {
	for i, s := range msgs {
		out = append(out, shownMsg{first + uint64(i), s})
	}
	return out
}

// step does what a chat does: it goes on, edits a question, regenerates an answer, saves one that
// has grown, takes a message back.
func (k *editor) step(next []string) {
	n := len(k.live)
	switch kind := k.rng.IntN(10); {
	case n == 0 || kind < 5:
		res := k.talk.append(k.count(), next...)
		k.live = append(k.live, k.shown(res.FirstSeq, next)...)
	case kind < 7:
		at := max(0, n-1-k.rng.IntN(1+k.rng.IntN(n)))
		text := k.live[at].text
		text = text[:len(text)-1] + `,"edited":` + fmt.Sprint(k.index) + `}`
		res := k.edit(Edit{Replaces: []uint64{k.live[at].seq}}, text)
		k.live[at] = shownMsg{res.FirstSeq, text}
	case kind < 8:
		at := k.rng.IntN(n)
		if k.rng.IntN(2) == 0 {
			k.purge(k.live[at].seq)
		} else {
			res := k.edit(Edit{Removed: []uint64{k.live[at].seq}})
			require.Zero(k.t, res.Count)
		}
		k.live = slices.Delete(k.live, at, at+1)
	default:
		at := max(0, n-1-k.rng.IntN(1+k.rng.IntN(n)))
		place, ok := k.view().Ext.Edits.Place(k.live[at].seq)
		require.True(k.t, ok)
		if k.rng.IntN(4) == 0 {
			next = nil
		}
		res := k.edit(Edit{Cut: place}, next...)
		k.live = append(k.live[:at:at], k.shown(res.FirstSeq, next)...)
	}
}

// look compares the context with the list. The stored window may hold only live messages.
func (k *editor) look(what string) {
	k.t.Helper()
	v := k.view()
	var seqs, want []uint64
	edits := v.Ext.Edits
	for place := edits.Up(1); place <= v.Last; place = edits.Up(place + 1) {
		seqs = append(seqs, edits.Shown(place))
	}
	for _, m := range k.live {
		want = append(want, m.seq)
	}
	require.Equal(k.t, want, seqs, what)
	require.Equal(k.t, ring.Tokens(&v.View, v.Ext.window(&v.Header)), v.Used, what)
	for msg := range ring.Messages(&v.View, v.Stored()) {
		require.True(k.t, msg.Seq == 0 || slices.Contains(want, msg.Seq), "%s: %d is not in the live view", what, msg.Seq)
	}
	k.follow(what)
}

// follow compares the list with the copy of a client that knows the events alone.
func (k *editor) follow(what string) {
	k.t.Helper()
	k.client.take(k.t, events(k.view(), &k.cur))
	require.Equal(k.t, k.seqs(), k.client.chat, what)
}

func (k *editor) seqs() []uint64 {
	out := []uint64{}
	for _, m := range k.live {
		out = append(out, m.seq)
	}
	return out
}

// spilled runs the log on two replicas, one of which keeps as few messages in memory as it may.
// Both must show the same after each command.
func (k *editor) spilled() {
	k.t.Helper()
	whole, spare := NewMachine(0), NewMachine(0)
	spare.KeepTail(1)
	show := func(m *Machine, res *Result) string {
		c := m.Lookup(talkID)
		if c == nil {
			return ""
		}
		var v View
		c.View(&v)
		b := fmt.Appendf(nil, "%d %d %d %d ", res.Code, res.Conflict, res.Version, res.FirstSeq)
		b = append(v.AppendContext(b), storedWindow(&v)...)
		if v.Ext.Edits != nil {
			b = v.AppendEdits(b)
		}
		return string(b)
	}
	left := uint64(0)
	for i, cmd := range k.log {
		var a, b Result
		require.NoError(k.t, whole.Apply(uint64(i+1), slices.Clone(cmd), &a))
		require.NoError(k.t, spare.Apply(uint64(i+1), slices.Clone(cmd), &b))
		if sp := spare.BeginSpill(); sp != nil {
			spare.EndSpill(sp)
		}
		require.Equal(k.t, show(whole, &a), show(spare, &b), "entry %d", i+1)
		if c := spare.Lookup(talkID); c != nil {
			left = max(left, c.log.First())
		}
	}
	k.left = max(k.left, left)
}

// client keeps a copy of a chat, as docs/api.md says.
type client struct {
	chat   []uint64          // seqs in the order of their places
	places map[uint64]uint64 // of messages that stand at another's
}

func (c *client) place(seq uint64) int {
	if at, moved := c.places[seq]; moved {
		return int(at)
	}
	return int(seq)
}

func (c *client) take(t *testing.T, events []string) {
	if c.places == nil {
		c.chat, c.places = []uint64{}, map[uint64]uint64{}
	}
	for _, event := range events {
		var e struct {
			Type    string
			Seq     uint64
			Removed []struct {
				From uint64 `json:"from_seq"`
				To   uint64 `json:"to_seq"`
			}
			Placed []struct {
				Seq uint64
				At  uint64 `json:"at_seq"`
			}
		}
		require.NoError(t, json.Unmarshal([]byte(event), &e), event)
		switch e.Type {
		case "edit":
			for _, m := range e.Placed {
				c.places[m.Seq] = m.At
			}
			for _, r := range e.Removed {
				c.chat = slices.DeleteFunc(c.chat, func(seq uint64) bool { return seq >= r.From && seq <= r.To })
			}
		case "message":
			c.chat = append(c.chat, e.Seq)
			slices.SortFunc(c.chat, func(a, b uint64) int { return c.place(a) - c.place(b) })
		}
	}
}

// TestEditsBreakNoRule edits conversations of every shape under every policy, with summaries in
// between, and looks at the history, the window and the events after each step.
func TestEditsBreakNoRule(t *testing.T) {
	suite.Sequential(t)
	seeds := 4 // one for each policy
	for _, shape := range convtest.Shapes() {
		t.Run(shape, func(t *testing.T) {
			left := uint64(0)
			for seed := range uint64(seeds) {
				rng := rand.New(rand.NewPCG(seed, 21))
				limit := 1 + uint32(seed)%12
				policy := []Policy{
					{Strategy: Manual}, {Strategy: LastN, Limit: limit}, {Strategy: Budget, Limit: DefaultKeepPPB},
					{Strategy: SkipParts, Limit: limit + 5, SkipKinds: DefaultSkipKinds()},
				}[seed%4]
				k := &editor{rng: rng, talk: newTalk(t, Put{HasBudget: true, TokenBudget: 50 + rng.Uint64N(300), HasPolicy: true, Policy: policy})}
				what := fmt.Sprintf("seed %d, %s %d", seed, policy.Strategy, limit)
				for i := range rounds(40) {
					next := convtest.New(rng, shape, 1)
					if i < 2 && policy.Strategy == LastN { // a page leaves memory as a whole
						next[0] = next[0][:len(next[0])-1] + `,"pad":"` + strings.Repeat("x", 35_000) + `"}`
					}
					k.step(next)
					k.look(fmt.Sprintf("%s, step %d", what, i))
					if v := k.view(); rng.IntN(8) == 0 && v.Last > v.Ext.summarized() {
						through := k.view().Last - rng.Uint64N(v.Last-v.Ext.summarized())
						if res := k.summarize(through, toldSummary); res.Code == CodeOK {
							k.look(fmt.Sprintf("%s, step %d, summary through %d", what, i, through))
						}
					}
					if rng.IntN(10) == 0 {
						k.reload()
					}
				}
				k.same()
				k.spilled()
				later := client{}
				later.take(t, events(k.view(), &Cursor{}))
				require.Equal(t, k.seqs(), later.chat, "a client that comes later")
				left = max(left, k.left)
			}
			if rounds(40) == 40 {
				require.Greater(t, left, uint64(1), "no message has left memory")
			}
		})
	}
}

// withGoneTokens completes cmd as a leader does.
func withGoneTokens(v *View, cmd []byte, gone []ring.Range, history History) []byte {
	var s legacy.Selection
	s.Use(v.Ext.options(v.rules, v.LiveFrom, v.Cuts().Skew))
	return v.AppendGoneTokens(cmd, gone, history, s.Shortening)
}
