package state

import (
	"encoding/binary"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/ring"
)

const (
	aQuestion = `{"role":"user","content":"Which train?"}`
	aReply    = `{"role":"assistant","content":"The 17:31."}`
	aCall     = `{"role":"assistant","tool_calls":[{"id":"c1","type":"function","function":{"name":"f","arguments":"{}"}}]}`
	aResult   = `{"role":"tool","tool_call_id":"c1","content":"17:31"}`
)

func appendOf(messages ...string) []byte {
	cmd := BeginAppend(nil, AppendHeader{ID: talkID, Count: len(messages)})
	for _, m := range messages {
		cmd = AppendMessage(cmd, afterIntake(clientMessage(m, 10)))
	}
	return cmd
}

func budgetPolicyWith(config string) Policy {
	return Policy{Strategy: Budget, Limit: DefaultKeepPPB, Config: []byte(config)}
}

func currentDefaults() *Defaults {
	d := &Defaults{TokenBudget: 100_000, Policy: budgetPolicyWith(`{"keep":0.7}`), Current: true, Pins: 1}
	d.Policy.SetDefaultPin(d.Pins)
	return d
}

func ownerAnn() Match { return NewMatch(7, AnyStatus, []Pair{{[]byte("user"), []byte("ann")}}) }

// commandsOfVersion9 have each new part once.
func commandsOfVersion9() map[string][]byte {
	return map[string][]byte{
		"defaults":  currentDefaults().AppendTo(EncodePut(nil, &Put{ID: talkID})),
		"pin":       EncodePut(nil, &Put{ID: talkID, HasPolicy: true, Policy: currentDefaults().Policy}),
		"adopt":     currentDefaults().AdoptWith(appendOf(aQuestion)),
		"estimator": LearnWith(appendOf(aQuestion), "auto:gemini"),
		"owner":     RequireOwner(EncodeDelete(nil, talkID), ownerAnn()),
		"log only":  KeepInLogOnly(appendOf(aQuestion), 1),
		"history":   MarkHistory(appendOf(aQuestion)),
		"summary":   MarkSummary(BeginImportState(nil, talkID, &ImportedState{HasSummary: true}, nil, 0)),
		"message":   WithMessageTime(BeginImportState(nil, talkID, &ImportedState{}, nil, 0), testTime),
		"print key": WithPrintKey(purgeWithPrints(1), &PrintKey{1}),
	}
}

func TestNewPartsWaitForVersion9(t *testing.T) {
	for name, cmd := range commandsOfVersion9() {
		k := newTalkAt(t, RulesParts, Put{})
		require.Equal(t, CodeUnavailable, k.apply(cmd).Code, name)
	}
}

func TestMalformedClausesAreRejected(t *testing.T) {
	var c command
	for name, cmd := range commandsOfVersion9() {
		require.NoError(t, c.decode(cmd), name)
		for size := range cmd {
			require.Error(t, c.decode(cmd[:size]), "%s, cut to %d bytes", name, size)
		}
	}
	tooMany := appendOf(aQuestion)
	binary.LittleEndian.PutUint16(tooMany[offClauses:], 1)
	for name, cmd := range map[string][]byte{
		"missing":             tooMany,
		"unknown":             endClause(appendOf(aQuestion), len(appendOf(aQuestion)), 99),
		"twice":               LearnWith(LearnWith(appendOf(aQuestion), "auto:a"), "auto:b"),
		"chosen estimator":    LearnWith(appendOf(aQuestion), "gemini"),
		"on another kind":     currentDefaults().AdoptWith(EncodeDelete(nil, talkID)),
		"more than there are": KeepInLogOnly(appendOf(aQuestion), 2),
	} {
		require.Error(t, c.decode(cmd), name)
	}
}

func TestAdoptionReplacesOnlyWhatNobodyChose(t *testing.T) {
	pinned := currentDefaults().Policy
	unpinned := budgetPolicyWith(`{"keep":0.7,"keep_first":0}`)
	ten := Policy{Strategy: LastN, Limit: 10, Config: []byte(`{"limit":10}`)}
	for name, c := range map[string]struct {
		put    Put
		budget uint64
		policy Policy
	}{
		"nothing":        {Put{}, 100_000, pinned},
		"the old budget": {Put{HasBudget: true, TokenBudget: 8000, BudgetChosen: true}, 8000, DefaultPolicy()},
		"a budget":       {Put{HasBudget: true, TokenBudget: 50_000, BudgetChosen: true}, 50_000, DefaultPolicy()},
		"a copied one":   {Put{HasBudget: true, TokenBudget: 50_000}, 50_000, DefaultPolicy()},
		"a limit":        {Put{HasPolicy: true, Policy: ten}, 100_000, ten},
		"budget":         {Put{HasPolicy: true, Policy: budgetPolicyWith(`{"keep":0.7}`)}, 100_000, pinned},
		"no pin":         {Put{HasPolicy: true, Policy: unpinned}, 100_000, unpinned},
	} {
		k := newTalk(t, c.put)
		require.Equal(t, CodeOK, k.apply(currentDefaults().AdoptWith(appendOf(aQuestion, aReply))).Code, name)
		// It happens once.
		other := &Defaults{TokenBudget: 5, Policy: ten, Current: true}
		k.apply(other.AdoptWith(appendOf(aQuestion)))
		k.reload()
		config := k.view().Ext.Config
		require.Equal(t, c.budget, config.TokenBudget, name)
		require.True(t, config.Policy.equal(&c.policy), "%s: %+v", name, config.Policy)
		require.Equal(t, StageCurrent, config.Stage, name)
	}
}

func TestPutKeepsItsChoiceWhileItAdopts(t *testing.T) {
	k := newTalk(t, Put{})
	k.apply(appendOf(aQuestion, aReply))
	k.apply(currentDefaults().AdoptWith(EncodePut(nil, &Put{ID: talkID, HasPolicy: true, Policy: DefaultPolicy()})))
	v := k.view()
	require.EqualValues(t, 100_000, v.Ext.Config.TokenBudget)
	require.True(t, v.Ext.Config.Policy.IsEarlierDefault())
	require.Equal(t, Stale{Through: 2}, v.Cuts().Stale)
}

func TestRejectedWriteAdoptsNothing(t *testing.T) {
	k := newTalk(t, Put{})
	cmd := BeginAppend(nil, AppendHeader{ID: talkID, Count: 1, HasIfVersion: true, IfVersion: 9})
	cmd = AppendMessage(cmd, afterIntake(clientMessage(aQuestion, 10)))
	require.Equal(t, CodeConflict, k.apply(LearnWith(currentDefaults().AdoptWith(cmd), "auto:gemini")).Code)
	require.True(t, k.view().Ext.Config.equal(defaultConfig()))
}

// The model may have got its window before the question was stored, and keeps it for the whole run.
func TestThinkingIsStaleUntilTheFirstReplyAfterAdoption(t *testing.T) {
	k := newTalk(t, Put{})
	k.apply(appendOf(aQuestion, aReply))
	k.apply(currentDefaults().AdoptWith(appendOf(aQuestion)))
	for _, step := range []string{aCall, aResult, aReply} {
		require.Equal(t, StageAdopting, k.view().Ext.Config.Stage)
		k.reload()
		k.apply(appendOf(step))
	}
	k.apply(appendOf(aQuestion, aReply))
	require.Equal(t, Stale{Through: 6}, k.view().Cuts().Stale)
}

func TestOnlyAnUnchosenEstimatorIsLearned(t *testing.T) {
	k := newTalk(t, Put{})
	for _, name := range []string{"auto:gemini", "auto:llama"} {
		k.apply(LearnWith(appendOf(aQuestion), name))
		require.Equal(t, name, k.view().Ext.Config.Estimator)
	}
	k.apply(EncodePut(nil, &Put{ID: talkID, HasEstimator: true, Estimator: "chars:4"}))
	k.apply(LearnWith(appendOf(aQuestion), "auto:gemini"))
	require.Equal(t, "chars:4", k.view().Ext.Config.Estimator)
}

func TestOwnerIsCheckedAtItsPlaceInTheLog(t *testing.T) {
	purged := []ring.Range{{From: 1, To: 1}}
	for name, cmd := range map[string]func() []byte{
		"append": func() []byte { return appendOf(aQuestion) },
		"put":    func() []byte { return EncodePut(nil, &Put{ID: talkID, HasTTL: true, TTLSeconds: 9}) },
		"patch":  func() []byte { return EncodePatchMetadata(nil, talkID, []byte(`{"user":"ann"}`)) },
		"edit": func() []byte {
			return BeginEdit(nil, &Edit{AppendHeader: AppendHeader{ID: talkID}, Seen: 1, Removed: []uint64{1}})
		},
		"import":  func() []byte { return BeginImportState(nil, talkID, &ImportedState{Version: 1}, nil, 0) },
		"delete":  func() []byte { return EncodeDelete(nil, talkID) },
		"erasure": func() []byte { return EncodePurgeMessages(nil, talkID, 0, [16]byte{}, purged) },
		"purge":   func() []byte { return EncodePurge(nil, talkID) },
	} {
		k := newTalk(t, Put{HasMetadata: true, Metadata: []byte(`{"user":"bob"}`)})
		k.apply(appendOf(aQuestion))
		before := string(k.view().AppendContext(nil))
		require.Equal(t, CodeNotFound, k.apply(RequireOwner(cmd(), ownerAnn())).Code, name)
		require.Equal(t, before, string(k.view().AppendContext(nil)), name)

		k.apply(EncodePatchMetadata(nil, talkID, []byte(`{"user":"ann","title":"Bern"}`)))
		require.Equal(t, CodeOK, k.apply(RequireOwner(cmd(), ownerAnn())).Code, name)
	}
}

func TestAnOwnerLoadsNoMessages(t *testing.T) {
	put := func() []byte { return EncodePut(nil, &Put{ID: talkID, HasTTL: true, TTLSeconds: 9}) }
	require.Equal(t, HeadOnly, ExtentOf(RequireOwner(put(), ownerAnn())))
	require.Equal(t, AllMessages, ExtentOf(RequireOwner(currentDefaults().AdoptWith(put()), ownerAnn())))
}

func TestLogOnlyEqualsAnAppendAndARemoval(t *testing.T) {
	one, two := newTalk(t, Put{}), newTalk(t, Put{})
	keyed := func() []byte {
		cmd := BeginAppend(nil, AppendHeader{ID: talkID, Count: 3, HasKey: true, Key: [16]byte{1}})
		for _, m := range []string{aQuestion, aReply, aReply} {
			cmd = AppendMessage(cmd, afterIntake(clientMessage(m, 10)))
		}
		return cmd
	}
	first := *one.apply(KeepInLogOnly(keyed(), 2))
	two.apply(keyed())
	two.apply(BeginEdit(nil, &Edit{AppendHeader: AppendHeader{ID: talkID}, Seen: 1, Removed: []uint64{2, 3}}))
	one.reload()
	require.Equal(t, two.view().Ext.Edits.Ranges(), one.view().Ext.Edits.Ranges())
	require.Equal(t, two.view().Used, one.view().Used)
	var follower client
	follower.take(t, events(one.view(), &Cursor{}))
	require.Equal(t, []uint64{1}, follower.chat)

	again := one.apply(KeepInLogOnly(keyed(), 2))
	require.True(t, again.Deduplicated)
	for _, r := range []*Result{&first, again} {
		require.Equal(t, []uint64{2, 1, 3}, []uint64{r.Version, r.FirstSeq, uint64(r.Count)})
	}
}

func TestFirstPrintKeyStays(t *testing.T) {
	k := secretTalk(t)
	key := &PrintKey{1, 2, 3}
	require.Equal(t, CodeOK, k.apply(WithPrintKey(purgeWithPrints(2), key)).Code)
	k.reload()
	require.Equal(t, ConflictEdited, k.apply(WithPrintKey(purgeWithPrints(3), &PrintKey{4})).Conflict)
	require.Equal(t, CodeOK, k.apply(WithPrintKey(purgeWithPrints(3), key)).Code)
	require.Equal(t, key, k.view().Ext.PrintKey)
	require.Len(t, k.view().Ext.Prints, 2)
}

func TestReceiptTellsAPurgeFromAnExpiry(t *testing.T) {
	r := newPurgeRig(t, 1)
	r.apply(EncodePut(nil, &Put{ID: []byte("purged")}))
	r.apply(EncodePut(nil, &Put{ID: []byte("expired"), HasTTL: true, TTLSeconds: 1}))
	r.apply(EncodePut(nil, &Put{ID: []byte("aged")}))
	r.apply(EncodePut(nil, &Put{ID: []byte("deleted")}))
	r.apply(EncodeDelete(nil, []byte("deleted")))
	r.index += 2000
	require.Equal(t, CodeOK, r.apply(EncodePurge(nil, []byte("purged"))).Code)
	for _, id := range []string{"aged", "deleted"} {
		byAge := NewMatch(5, AnyStatus, nil).WithCutoff(testTime + 1000)
		require.Equal(t, CodeOK, r.apply(MatchPurge(EncodePurge(nil, []byte(id)), byAge)).Code)
	}
	expiry := EncodePurge(nil, []byte("expired"))
	addFlag(expiry, flagExpired)
	require.Equal(t, CodeOK, r.apply(expiry).Code)

	m, _ := onDisk(t, r.m[0])
	defer m.Drop()
	for id, requested := range map[string]bool{"purged": true, "expired": false, "aged": false, "deleted": true} {
		x := m.LastPurge([]byte(id))
		require.NotZero(t, x.Index, id)
		require.LessOrEqual(t, x.Version, uint64(1), id)
		require.Equal(t, requested, x.Requested, id)
	}
}

func TestOnlyANewMessageMovesTheMessageTime(t *testing.T) {
	editOf := func(replaces uint64) []byte {
		cmd := BeginEdit(nil, &Edit{AppendHeader: AppendHeader{ID: talkID}, Seen: 1, Replaces: []uint64{replaces}})
		return AppendMessage(cmd, afterIntake(clientMessage(aReply, 10)))
	}
	for name, c := range map[string]struct {
		cmd   []byte
		moves bool
	}{
		"append":      {appendOf(aQuestion), true},
		"upsert":      {editOf(0), true},
		"replacement": {editOf(2), false},
		"budget":      {EncodePut(nil, &Put{ID: talkID, HasBudget: true, TokenBudget: 99}), false},
		"soft delete": {EncodeDelete(nil, talkID), false},
	} {
		r := newPurgeRig(t, 1)
		r.apply(EncodePut(nil, &Put{ID: talkID}))
		r.apply(appendOf(aQuestion, aReply))
		want := testTime + int64(r.index)
		r.apply(EncodePut(nil, &Put{ID: talkID, HasRatio: true, RatioPPB: 1})) // which leaves nothing else in Ext
		require.Equal(t, CodeOK, r.apply(slices.Clone(c.cmd)).Code, name)
		if c.moves {
			want = testTime + int64(r.index)
		}
		m, _ := onDisk(t, r.m[0])
		var v View
		m.Lookup(talkID).View(&v)
		require.Equal(t, want, v.MessageMs(), name)
		require.Equal(t, testTime+int64(r.index), v.UpdatedMs, name)
		m.Drop()
	}
}

func TestIndexEntryHasTheMessageTime(t *testing.T) {
	written := outline{due: 5, pieces: []uint64{7}, listed: listed{id: []byte("c"), messageMs: testTime, pairs: []uint32{9}}}
	d := stateDecoder{c: &chunkReader{raw: appendStub(nil, place{sum: 1}, &written), done: true}}
	var read outline
	d.stub(&read)
	require.NoError(t, d.err)
	read.hash = 0
	require.Equal(t, written, read)
}
