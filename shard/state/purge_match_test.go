package state

import (
	"bytes"
	"fmt"
	"math"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func matchedPurge(id string, batch uint64, user string) []byte {
	return MatchPurge(EncodePurge(nil, []byte(id)), NewMatch(batch, AnyStatus, []Pair{{[]byte("user"), []byte(user)}}))
}

func TestMatchAgreesWithLists(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	names := []string{`"a"`, `"b"`, `"\u0061"`, `""`}
	values := []string{`"1"`, `1`, `1.0`, `"\u0031"`, `true`, `"true"`, `null`, `"null"`, `{"a":1}`, `[1]`, `""`}
	matched := 0
	for range 5000 {
		var fields []string
		for range rng.IntN(4) {
			fields = append(fields, names[rng.IntN(len(names))]+":"+values[rng.IntN(len(values))])
		}
		ext := &Ext{Metadata: []byte("{" + strings.Join(fields, ",") + "}"), Tombstoned: rng.IntN(2) == 0}
		q := ListQuery{Status: ListStatus(rng.IntN(3))}
		for _, name := range []string{"a", "b"}[:1+rng.IntN(2)] {
			q.Pairs = append(q.Pairs, Pair{[]byte(name), []byte([]string{"1", "true", "null", ""}[rng.IntN(4)])})
		}
		v := View{ctx: new(Context)}
		v.Ext = ext
		v.UpdatedMs, ext.RenewedMs, q.CutoffMs = rng.Int64N(3), rng.Int64N(3), rng.Int64N(4)
		match := NewMatch(7, q.Status, q.Pairs)
		if q.CutoffMs != 0 {
			q.Pairs = q.Pairs[rng.IntN(2):]
			match = NewMatch(7, q.Status, q.Pairs).WithCutoff(q.CutoffMs)
		}
		require.True(t, match.Valid())
		require.Equal(t, q.takes(&v), match.holds(ext, &v.Header), "%s %+v", ext.Metadata, q)
		if q.takes(&v) {
			matched++
		}
	}
	require.Greater(t, matched, 50)
}

func TestMatchedPurge(t *testing.T) {
	r := newPurgeRig(t, 2)
	const user = "alice@example.com"
	for _, id := range []string{"a", "b", "c"} {
		r.apply(EncodePut(nil, &Put{ID: []byte(id), HasMetadata: true, Metadata: []byte(`{"user":"` + user + `"}`)}))
	}
	require.NotContains(t, string(matchedPurge("a", 5, user)), user)
	require.Equal(t, CodeConflict, r.apply(matchedPurge("a", 5, "bob")).Code)
	require.Equal(t, CodeConflict, r.apply(GuardPurge(matchedPurge("a", 5, user), 9)).Code)
	first := r.apply(matchedPurge("a", 5, user))
	require.Equal(t, CodeOK, first.Code)
	firstIndex := r.index
	r.apply(EncodePurge(nil, []byte("b")))
	last := r.apply(matchedPurge("c", 5, user))
	lastIndex := r.index
	r.apply(EncodeErased(nil, firstIndex, []NodeClean{{1, firstIndex}}))
	doneMs := testTime + int64(r.index)

	require.False(t, bytes.Contains(r.m[0].appendPurged(nil), []byte(user)))
	loaded, _ := onDisk(t, r.m[0])
	for _, m := range []*Machine{r.m[1], loaded} {
		totals, pending := m.ErasureTotals(ErasureQuery{ThroughMs: math.MaxInt64, Batch: 5})
		require.Equal(t, ErasureTotals{InBatch: 2, PendingMs: last.PurgedMs, DoneMs: doneMs}, totals)
		require.Equal(t, lastIndex, pending)
		totals, _ = m.ErasureTotals(ErasureQuery{ThroughMs: first.PurgedMs})
		require.Equal(t, ErasureTotals{DoneMs: doneMs}, totals)
	}
}

func TestForgottenPurgesAreNotDoneEarlier(t *testing.T) {
	r := newPurgeRig(t, 1)
	purge := func(id string) int64 {
		r.apply(EncodePut(nil, &Put{ID: []byte(id)}))
		return r.apply(EncodePurge(nil, []byte(id))).PurgedMs
	}
	q := ErasureQuery{ThroughMs: purge("old")}
	r.apply(EncodeErased(nil, r.index, nil))
	before, _ := r.m[0].ErasureTotals(q)
	for i := range erasuresKept {
		purge(fmt.Sprint(i))
	}
	r.apply(EncodeErased(nil, r.index, nil))
	after, _ := r.m[0].ErasureTotals(q)
	require.Zero(t, after.PendingMs)
	require.Greater(t, after.DoneMs, before.DoneMs)
}

func TestMatchIsChecked(t *testing.T) {
	m := NewMachine(0)
	var res Result
	require.NoError(t, m.Apply(1, EncodeRaiseRules(nil, RulesLive), &res))
	require.NoError(t, m.Apply(2, matchedPurge("a", 5, "u"), &res))
	require.Equal(t, CodeUnavailable, res.Code, "older builds do not know it")

	pairs := []Pair{{[]byte("a"), []byte("b")}}
	for _, bad := range []Match{{}, NewMatch(5, AnyStatus, nil), NewMatch(0, AnyStatus, pairs), NewMatch(5, 3, pairs), NewMatch(5, 0, pairs)[:20]} {
		require.ErrorIs(t, new(command).decode(MatchPurge(EncodePurge(nil, []byte("a")), bad)), errValue)
	}
}
