package state

import (
	"bytes"
	"testing"

	"github.com/fastpaca/context-store/ring"

	"github.com/stretchr/testify/require"
)

func (r *purgeRig) at(t *testing.T, ms int64, cmd []byte) {
	var res Result
	r.index++
	StampTime(cmd, ms)
	require.NoError(t, r.m[0].Apply(r.index, cmd, &res))
	require.Equal(t, CodeOK, res.Code)
}

func oneMessage(id string) []byte {
	return AppendMessage(BeginAppend(nil, AppendHeader{ID: []byte(id), Count: 1}), clientMessage(`{"role":"user","content":"x"}`, 1))
}

func TestPurgedCommands(t *testing.T) {
	r := newPurgeRig(t, 1)
	for _, id := range []string{"gone", "edited", "stays"} {
		r.at(t, testTime, EncodePut(nil, &Put{ID: []byte(id)}))
		r.at(t, testTime, oneMessage(id))
	}
	selected := func(node, upTo uint64) (ids []string) {
		selects := r.m[0].PurgedCommands(node, upTo)
		for _, id := range []string{"gone", "edited", "stays"} {
			if selects(CommandTag(oneMessage(id))) {
				ids = append(ids, id)
			}
		}
		return ids
	}
	r.at(t, testTime, EncodePurge(nil, []byte("gone")))
	r.at(t, testTime, EncodePurgeMessages(nil, []byte("edited"), 0, [16]byte{}, []ring.Range{{From: 1, To: 1}}))
	last := r.index
	require.Equal(t, []string{"gone"}, selected(1, last-1))
	require.Equal(t, []string{"gone", "edited"}, selected(1, last))
	r.at(t, testTime, EncodeErased(nil, last, []NodeClean{{Node: 1, Clean: last}}))
	require.Equal(t, []string{"gone", "edited"}, selected(1, last))
	require.Equal(t, []string{"gone", "edited", "stays"}, selected(2, last), "the purges were done without node 2")
}

func TestExpiriesAreNotUrgent(t *testing.T) {
	r := newPurgeRig(t, 1)
	m := r.m[0]
	require.EqualValues(t, Never, m.NextExpiry())
	for _, id := range []string{"a", "b"} {
		r.at(t, testTime, EncodePut(nil, &Put{ID: []byte(id), HasTTL: true, TTLSeconds: 1}))
	}
	r.at(t, testTime+500, oneMessage("b"))
	a, _ := m.Find([]byte("a"))
	b, _ := m.Find([]byte("b"))
	require.False(t, m.Overdue(a, testTime+999))
	require.True(t, m.Overdue(a, testTime+1000))
	require.False(t, m.Overdue(b, testTime+1000))

	r.at(t, testTime+1000, EncodePurgeExpired(nil, []byte("a")))
	require.Zero(t, m.UrgentPurge())
	require.Empty(t, m.Expired(testTime+1000, 1))
	require.EqualValues(t, testTime+1500, m.NextExpiry())
	loaded, _, err := LoadMachine(bytes.NewReader(snapshotOf(t, m)))
	require.NoError(t, err)
	require.Equal(t, r.index, loaded.UrgentPurge())
	require.EqualValues(t, testTime+1500, loaded.NextExpiry())

	r.at(t, testTime+1000, EncodePurge(nil, []byte("b")))
	require.Equal(t, r.index, m.UrgentPurge())
}
