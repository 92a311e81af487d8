package window

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/message"
	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/ring"
	"github.com/fastpaca/context-store/shard/state"
)

// upsert adds messages by an edit, as an upsert with new ids does.
func (k *talk) upsert(tokens uint32, msgs ...string) *state.Result {
	edit := state.Edit{AppendHeader: state.AppendHeader{ID: talkID}, Seen: k.view().Version, Replaces: make([]uint64, len(msgs))}
	cmd := state.BeginEdit(nil, &edit)
	for _, s := range msgs {
		cmd = state.AppendMessage(cmd, k.message(s, tokens))
	}
	k.msgs = append(k.msgs, msgs...)
	res := k.apply(cmd)
	require.Equal(k.t, state.CodeOK, res.Code)
	return res
}

func TestEditThatOnlyAppendsKeepsTheCache(t *testing.T) {
	k := newTalk(t, settings(100_000, state.Policy{Strategy: state.Manual}))
	render := func() {
		var w Window
		require.NoError(t, w.Build(k.view(), nil, &Request{Render: message.Options{Format: "openai"}}))
		w.AppendMessages(nil)
	}
	changes := []func() []byte{
		func() []byte {
			removal := state.Edit{AppendHeader: state.AppendHeader{ID: talkID}, Seen: k.view().Version, Removed: []uint64{1}}
			return state.BeginEdit(nil, &removal)
		},
		func() []byte {
			replacement := state.Edit{AppendHeader: state.AppendHeader{ID: talkID}, Seen: k.view().Version, Replaces: []uint64{2}}
			return state.AppendMessage(state.BeginEdit(nil, &replacement), k.message(`{"role":"user","content":"New"}`, 1))
		},
		func() []byte {
			return state.EncodePurgeMessages(nil, talkID, 0, [16]byte{}, []ring.Range{{From: 3, To: 3}})
		},
	}
	for _, change := range changes {
		before := logStateOf(k.view())
		for range 310 { // more than a context keeps traces of
			k.upsert(1, `{"role":"user","content":"Question"}`)
		}
		render()
		cached := k.cacheBytes.Load()
		require.Positive(t, cached)
		k.upsert(1, `{"role":"user","content":"Question"}`)
		require.Equal(t, cached, k.cacheBytes.Load())
		require.Equal(t, before, logStateOf(k.view()))
		require.False(t, mayHaveErased(k.view().Ext.Edited, before.edited))

		require.Equal(t, state.CodeOK, k.apply(change()).Code)
		require.Zero(t, k.cacheBytes.Load())
		k.upsert(1, `{"role":"user","content":"Question"}`)
		require.NotEqual(t, before, logStateOf(k.view()), "a read that has missed the change must not keep its plan")
	}
}

// TestUpsertsChangeNoWindow is TestMemoChangesNoWindow for a conversation that edits write.
func TestUpsertsChangeNoWindow(t *testing.T) {
	policies := memoPolicies()
	for seed := range seeds(12) {
		rng := rand.New(rand.NewPCG(seed, 40))
		shape := convtest.Shapes()[rng.IntN(9)]
		k := &editor{rng: rng, talk: newTalk(t, settings(300+rng.Uint64N(600), policies[seed%6]))}
		cold, applied := state.NewMachine(0), 0
		for i := range 40 {
			next := convtest.New(rng, shape, 1+8*(i%2)*int(seed%12/6))
			if i%8 == 7 {
				k.step(next)
			} else {
				k.live = append(k.live, k.shown(k.upsert(k.count(), next...).FirstSeq, next)...)
			}
			for ; applied < len(k.log); applied++ {
				require.NoError(t, cold.Apply(uint64(applied+1), k.log[applied], new(state.Result)))
			}
			var v state.View
			cold.Lookup(talkID).View(&v)
			k.requireSameWindows(&v, fmt.Sprintf("seed %d, step %d", seed, i), 0, 250)
		}
	}
}
