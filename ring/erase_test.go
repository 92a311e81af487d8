package ring

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/ringtest"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/stretchr/testify/require"
)

// Messages are erased here and there, also short ones, which become longer, and those that have a
// page of their own. What is left is as before, a restored log is equal, and both take more.
func TestErase(t *testing.T) {
	suite.Sequential(t)
	seeds := uint64(60)
	if testing.Short() {
		seeds = 6
	}
	for seed := range seeds {
		rng := rand.New(rand.NewPCG(seed, 1))
		l, _ := images(1 + rng.IntN(40))
		if seed%3 == 0 {
			l = &Log[ext]{}
			for version := range uint64(1500) {
				l.Append([]byte("{}"), nil, Meta{Tokens: 1, Version: version + 1})
				l.SealVersion(1, 0, false)
			}
			l.Publish(Header{Version: 1500, LiveFrom: 1}, &ext{5})
		}
		var before, after View[ext]
		l.View(&before)
		var seqs []Range
		for from := 1 + rng.Uint64N(30); from <= before.Last; from += 2 + rng.Uint64N(30) {
			to := min(from+rng.Uint64N(4), before.Last)
			seqs = append(seqs, Range{from, to})
			from = to
		}
		form := func(seq uint64, _ []byte) ([]byte, uint16) {
			return fmt.Appendf(nil, `{"seq":%d,"role":"user","content":"","erased":true}`, seq), FlagRead | FlagBlank
		}
		l.Erase(seqs, form)
		l.Publish(before.Header, nil)
		l.View(&after)
		require.Equal(t, before.Header, after.Header)
		for seq := before.First; seq <= before.Last; seq++ {
			was, aux, meta := before.Message(seq)
			is, auxNow, metaNow := after.Message(seq)
			slot, slotNow := before.Slot(seq), after.Slot(seq)
			if Overlap(seqs, seq, seq) {
				var facts uint16
				was, facts = form(seq, nil)
				aux = nil
				const kept = FlagEnd | FlagCut | FlagReplaces
				require.Equal(t, slot.Flags&kept|facts, slotNow.Flags)
				meta.Flags, slot.Flags = metaNow.Flags, slotNow.Flags
			}
			require.Equal(t, string(was), string(is))
			require.Equal(t, aux, auxNow)
			require.Equal(t, meta, metaNow)
			require.Equal(t, slot, slotNow)
		}

		again, err := restore(encode(l))
		require.NoError(t, err)
		require.NoError(t, again.FinishRestore(after.Header, &ext{5}))
		for _, l := range []*Log[ext]{l, again} {
			for version := after.Version + 1; version < after.Version+40; version++ {
				l.Append(ringtest.Numbered(nil, l.Last()+1, 500), nil, Meta{Version: version})
				l.SealVersion(l.Last(), 0, false)
				l.Publish(Header{Version: version, LiveFrom: l.Last()}, nil)
			}
		}
		require.True(t, bytes.Equal(encode(l), encode(again)))
	}
}
