package state

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRestoreTakesADeletionBack(t *testing.T) {
	k := newTalk(t, Put{})
	k.append(3, `{"role":"user","content":"hello"}`)
	k.apply(EncodeDelete(nil, talkID))
	require.Equal(t, CodeTombstoned, k.apply(EncodePatchMetadata(nil, talkID, []byte(`{"a":1}`))).Code)

	res := k.apply(EncodeRestore(nil, talkID))
	require.Equal(t, CodeOK, res.Code)
	require.False(t, res.View.Ext.Tombstoned)
	require.Equal(t, uint64(1), res.View.Last)
	require.Equal(t, CodeOK, k.append(3, `{"role":"user","content":"again"}`).Code)

	before := k.apply(EncodeRestore(nil, talkID))
	require.Equal(t, CodeOK, before.Code, "an active context stays as it is")
	require.Equal(t, uint64(2), before.View.Last)
	require.Equal(t, CodeNotFound, k.apply(EncodeRestore(nil, []byte("none"))).Code)
}

func TestSnapshotKeepsTheMarkOfARestore(t *testing.T) {
	k := newTalk(t, Put{})
	require.False(t, k.apply(EncodeRestore(nil, talkID)).View.Ext.WasRestored, "it was not deleted")
	k.apply(EncodeDelete(nil, talkID))
	k.apply(EncodeRestore(nil, talkID))
	k.reload()
	require.True(t, k.view().Ext.WasRestored)
}

func TestRestoreNeedsRules(t *testing.T) {
	m := machineAt(0, RulesFirst)
	var res Result
	require.NoError(t, m.Apply(1, EncodePut(nil, &Put{ID: talkID}), &res))
	require.NoError(t, m.Apply(2, EncodeDelete(nil, talkID), &res))
	require.NoError(t, m.Apply(3, EncodeRestore(nil, talkID), &res))
	require.Equal(t, CodeUnavailable, res.Code)
}
