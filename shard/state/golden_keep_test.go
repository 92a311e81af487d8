package state

import (
	"bytes"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite/golden"
)

// TestKeepFormatsGolden pins what state machine version 3 adds to commands, backups and snapshots.
func TestKeepFormatsGolden(t *testing.T) {
	k, other := &talk{t: t, m: NewMachine(0)}, []byte("other")
	var names []string
	var cmds [][]byte
	apply := func(name string, cmd []byte) {
		require.Equal(t, CodeOK, k.apply(cmd).Code, name)
		names, cmds = append(names, name), append(cmds, cmd)
	}
	say := func(h AppendHeader) []byte {
		h.Count = 1
		return AppendMessage(BeginAppend(nil, h), clientMessage(`{"role":"user","content":"x"}`, 40))
	}
	budget := Policy{Strategy: Budget, Limit: DefaultKeepPPB, Config: []byte(`{}`)}
	summarize := budget
	summarize.Summarize, summarize.Retention = true, Retention{First: 1, MaxResult: 2, Results: 3}

	apply("raise-rules", EncodeRaiseRules(nil, RulesKeep))
	defaults := &Defaults{TokenBudget: 100, Policy: budget}
	apply("append-defaults", defaults.AppendTo(say(AppendHeader{ID: talkID, Create: true})))
	for range 5 {
		k.apply(say(AppendHeader{ID: talkID}))
	}
	edit := &Edit{AppendHeader: AppendHeader{ID: talkID}, Seen: k.view().Version, Removed: []uint64{1}}
	gone := withGoneTokens(k.view(), BeginEdit(nil, edit), edit.Gone(k.view()), func(uint64) ([]byte, bool) {
		return StoredLike(nil, []byte(`"role":"user","content":"x"`), 40), true
	})
	require.Greater(t, len(gone), len(BeginEdit(nil, edit)))
	apply("edit-gone", gone)
	apply("import-state", BeginImportState(nil, talkID, &ImportedState{
		Version: k.view().Version, Reports: []Report{{40, 50}}, Stale: Stale{After: 1, Through: 3},
		PurgedIDs: []PurgedMessageID{{Hash: 7, Seq: 1}},
	}, nil, 0))
	apply("planned-claim", EncodePlannedClaim(nil, talkID, 60_000, 4, k.view().Version))
	apply("put-dated", EncodePut(nil, &Put{
		ID: other, HasCreated: true, CreatedMs: 1000, HasPolicy: true, Policy: summarize,
		HasTTL: true, TTLSeconds: 60, MergeMetadata: []byte(`{"user":"u7"}`),
	}))
	apply("hold-ttl", EncodeHoldTTL(nil, other, 5000))
	apply("purge-match", GuardPurge(MatchPurge(EncodePurge(nil, other), NewMatch(9, AnyStatus, []Pair{{[]byte("user"), []byte("u7")}})), 0))
	apply("recreate-deleted", EncodeRecreateDeleted(nil, "deleted", 1000, []byte(`{}`)))
	apply("append-even-deleted", EvenIfDeleted(say(AppendHeader{ID: []byte("deleted")})))
	apply("fence", EncodeFence(nil, testTime))
	goldenCommands(t, "commands_keep.golden", names, cmds)

	portable, _ := portableOf(k.m, string(talkID))
	golden.Equal(t, "backup_keep.golden", portable.Fields)

	file := snapshotOf(t, k.m)
	goldenRaw(t, "snapshot_keep.golden", file)
	loaded, _, err := LoadMachine(bytes.NewReader(file))
	require.NoError(t, err)
	var v View
	loaded.Lookup(talkID).View(&v)
	require.NotZero(t, v.Ext.Cuts.Settled)
	require.Equal(t, k.view().Ext.Cuts, v.Ext.Cuts)
	require.Equal(t, k.view().Ext.Claim, v.Ext.Claim)
	require.Equal(t, uint64(9), loaded.erasures.list[0].Batch)
}
