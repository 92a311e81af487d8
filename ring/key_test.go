package ring

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
)

// A key changes nothing that the state machine or the window rules read from an aux.
func TestKeyLeavesNoteAndParts(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 200 {
		var aux []byte
		notes, count := random.IntN(2), random.IntN(3)*63
		if notes+count > 0 {
			aux = BeginAux(nil, notes+count)
		}
		if notes > 0 {
			aux = AppendNote(aux, Note{Skipped: random.Uint32(), Steps: true})
		}
		for range count {
			aux = AppendPart(aux, Part{Tokens: random.Uint32(), Kind: uint8(random.IntN(3)), ID: random.Uint64()})
		}
		key := Key{ID: random.Uint64(), Step: random.Uint32N(10_000)}
		keyed := AddKey(slices.Concat([]byte("other"), aux), 5, key)[5:]
		require.Equal(t, NoteOf(aux), NoteOf(keyed))
		require.Equal(t, aux == nil, withoutLoneKey(keyed) == nil)
		before, after := ReadAux(aux), ReadAux(keyed)
		for range count + 1 {
			want, _ := before.Next()
			got, _ := after.Next()
			require.Equal(t, want, got)
		}
		for img := range BuildPages([]Stored{{SlotInfo: SlotInfo{Seq: 1, Flags: FlagAux}, JSON: []byte("{}"), Aux: keyed}}) {
			tail := Tail{pages: []entry{{first: 1, page: img.expand(int(img.Size))}}, last: 1}
			got, _ := tail.Key(1)
			require.Equal(t, key, got)
		}
	}
}
