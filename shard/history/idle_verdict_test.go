package history

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/wal/walfs"
)

func confirmAll([]Ref) error { return nil }

func TestRevisedVerdictEqualsAFullOne(t *testing.T) {
	const spans, length = 8, 10
	d, rng := openIdle(t, walfs.NewMem()), rand.New(rand.NewPCG(5, 5))
	live := someRefs(0, spans*length, 1)
	require.NoError(t, addRecords(d, live...))
	v, skipped := d.Judge(0, live), 0
	for round := range uint64(60) {
		at := rng.IntN(len(live))
		changed := live[at].Ordinal
		if round%2 == 0 {
			live[at].Sum = round + 2
			orphan := Ref{rng.Uint32N(spans * length), round + 1000}
			require.NoError(t, addRecords(d, live[at], orphan))
		} else {
			live = slices.Delete(live, at, at+1)
		}
		var unchanged []Span
		rest := slices.Clone(live)
		for k := range uint32(spans) {
			if span := (Span{k * length, (k + 1) * length}); k != changed/length && !v.Outdated()(span) {
				unchanged = append(unchanged, span)
				rest = slices.DeleteFunc(rest, func(ref Ref) bool { return ref.Ordinal/length == k })
			}
		}
		skipped += len(unchanged)
		v = v.Revise(unchanged, rest)
		require.True(t, v.Agrees(d.Judge(0, live)), "round %d", round)
		if round%3 == 0 {
			require.NoError(t, v.Erase(confirmAll))
			require.Equal(t, live, d.Held(0))
		}
		_, _, err := v.Compact(d.store.opt.FS, confirmAll)
		require.NoError(t, err)
	}
	require.Greater(t, skipped, 200)
	requireRecords(t, d, live)
}

func TestUnjudgedRecordsAreLive(t *testing.T) {
	d, refs := openIdle(t, walfs.NewMem()), someRefs(0, 5, 1)
	v := d.Judge(0, nil)
	require.NoError(t, addRecords(d, refs...))
	require.NoError(t, v.Erase(confirmAll))
	require.NoError(t, v.Revise([]Span{{0, 5}}, nil).Erase(confirmAll))
	requireRecords(t, d, refs)
}

func TestUnconfirmedRecordsStay(t *testing.T) {
	d, refs := openIdle(t, walfs.NewMem()), someRefs(0, 5, 1)
	require.NoError(t, addRecords(d, refs...))
	inUse := errors.New("in use")
	veto := func(doomed []Ref) error {
		require.EqualValues(t, refs[1:], doomed)
		return inUse
	}
	v := d.Judge(0, refs[:1])
	require.ErrorIs(t, v.Erase(veto), inUse)
	_, _, err := v.Compact(d.store.opt.FS, veto)
	require.ErrorIs(t, err, inUse)
	_, _, err = v.Reclaim(veto)
	require.ErrorIs(t, err, inUse)
	requireRecords(t, d, refs)
}
