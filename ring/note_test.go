package ring

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestNotes(t *testing.T) {
	note := Note{Skipped: 300, Shortened: 7, Generation: 2, Vanishes: true, Steps: true, Signed: true}
	call := Part{Tokens: 5, Kind: PartCall, ID: 9}
	// The second note stands for one of a later release.
	aux := AppendPart(AppendNote(AppendNote(BeginAux(nil, 3), note), Note{Shortened: 1}), call)
	require.Equal(t, "\x03\xac\x02\x03\x07\x00\x00\x00\x02\x00\x07\x00", string(aux[:12]), "the stored form")
	require.Equal(t, note, NoteOf(aux))

	n, flags, ok := ScanAux(aux)
	require.True(t, ok)
	require.Equal(t, len(aux), n)
	require.EqualValues(t, FlagToolCall, flags)
	r := ReadAux(aux)
	part, _ := r.Next()
	require.Equal(t, call, part)
	_, more := r.Next()
	require.False(t, more)

	require.Zero(t, NoteOf(nil))
	require.Zero(t, NoteOf(AppendAux(nil, []Part{call})))
	require.Zero(t, NoteOf(AppendAux(nil, []Part{{Tokens: 3 << 7}, call})))
	_, _, ok = ScanAux(AppendNote(AppendPart(BeginAux(nil, 2), call), note))
	require.False(t, ok, "a note after a part")
}
