package state

import (
	"bytes"
	"fmt"
	"slices"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/convtest"
	"github.com/fastpaca/context-store/ring"
	"github.com/stretchr/testify/require"
)

// talk is a machine with one context. Package window tests what reads make of it.
type talk struct {
	t     *testing.T
	m     *Machine
	index uint64
	log   [][]byte
	msgs  []string // all that was appended
}

var talkID = []byte("talk")

func newTalk(t *testing.T, p Put) *talk { return newTalkAt(t, NewestRules, p) }

func newTalkAt(t *testing.T, rules uint32, p Put) *talk {
	k := &talk{t: t, m: NewMachine(0)}
	k.apply(EncodeRaiseRules(nil, rules))
	p.ID = talkID
	k.apply(EncodePut(nil, &p))
	return k
}

func (k *talk) apply(cmd []byte) *Result {
	k.t.Helper()
	var res Result
	k.index++
	StampTime(cmd, testTime+int64(k.index))
	k.log = append(k.log, slices.Clone(cmd))
	require.NoError(k.t, k.m.Apply(k.index, cmd, &res))
	return &res
}

func clientMessage(s string, tokens uint32) *Message {
	m := &Message{Fields: []byte(s[1 : len(s)-1]), Tokens: tokens, Flags: FlagNoMetadata}
	return m
}

// afterIntake gives m its facts, as intake does. From RulesTally on, Apply does not derive them.
func afterIntake(m *Message) *Message {
	new(factReader).complete(m)
	return m
}

func (k *talk) append(tokens uint32, msgs ...string) *Result {
	k.t.Helper()
	cmd := BeginAppend(nil, AppendHeader{ID: talkID, Count: len(msgs)})
	for _, s := range msgs {
		cmd = AppendMessage(cmd, afterIntake(clientMessage(s, tokens)))
	}
	k.msgs = append(k.msgs, msgs...)
	res := k.apply(cmd)
	require.Equal(k.t, CodeOK, res.Code)
	return res
}

func (k *talk) view() *View {
	var v View
	k.m.Lookup(talkID).View(&v)
	return &v
}

func (k *talk) replace(begin func([]byte, AppendHeader) []byte, h AppendHeader, msgs ...string) *Result {
	h.ID, h.Count = talkID, len(msgs)
	cmd := begin(nil, h)
	for _, s := range msgs {
		cmd = AppendMessage(cmd, afterIntake(clientMessage(s, 10)))
	}
	return k.apply(cmd)
}

func (k *talk) summarize(through uint64, msgs ...string) *Result {
	return k.replace(BeginSummarize, AppendHeader{Through: through}, msgs...)
}

// storedMessages returns the messages of the window that Apply keeps.
func storedMessages(v *View) (list []string) {
	for msg := range ring.Messages(&v.View, v.Stored()) {
		list = append(list, string(msg.JSON))
	}
	return list
}

// storedWindow describes all that reads derive a window from, for comparisons.
func storedWindow(v *View) string {
	return fmt.Sprintln(v.Version, v.LiveFrom, v.Used, v.Cuts(), v.Ext.Tally, summaryRange(v), storedMessages(v))
}

// summaryRange returns the seqs that the summary stands for.
func summaryRange(v *View) ring.Range {
	if h := v.Ext.Head; h != nil && h.Summary > 0 {
		return ring.Range{From: h.SummaryFrom, To: h.SummaryTo}
	}
	return ring.Range{}
}

// reload replaces the machine by one that was loaded from its snapshot.
func (k *talk) reload() {
	k.t.Helper()
	b := snapshotOf(k.t, k.m)
	m, _, err := LoadMachine(bytes.NewReader(b))
	require.NoError(k.t, err)
	require.Equal(k.t, b, snapshotOf(k.t, m), "a loaded machine writes the snapshot it came from")
	k.m = m
}

// same checks that a machine that was never reloaded has the same state.
func (k *talk) same() {
	k.t.Helper()
	other := NewMachine(0)
	var res Result
	for i, cmd := range k.log {
		require.NoError(k.t, other.Apply(uint64(i+1), slices.Clone(cmd), &res))
	}
	require.Equal(k.t, snapshotOf(k.t, other), snapshotOf(k.t, k.m), "two runs over one log")
}

const toldSummary = `{"role":"user","content":"Summary."}`

// What the product promises about summaries, in small.
func TestSummaryThroughSeq(t *testing.T) {
	k := newTalk(t, Put{})
	k.append(10, `{"role":"system","content":"Be kind."}`, `{"role":"user","content":"Hello."}`, `{"role":"assistant","content":"Hi."}`,
		`{"role":"user","content":"This came while the summary was written."}`)
	require.Equal(t, CodeOK, k.summarize(3, toldSummary).Code)
	require.Equal(t, []int{1, 0, 4}, convtest.Seqs(storedMessages(k.view())), "instructions outlive a summary")
	require.Equal(t, ring.Range{From: 2, To: 3}, summaryRange(k.view()))

	res := k.summarize(3, toldSummary)
	requireConflict(t, ConflictSummarized, res)
	require.Equal(t, uint64(3), res.Through)
	res = k.summarize(9, toldSummary)
	require.Equal(t, CodeSeqConflict, res.Code)
	require.Equal(t, uint64(4), res.LastSeq)
}

func requireConflict(t *testing.T, want Conflict, res *Result) {
	t.Helper()
	require.Equal(t, CodeConflict, res.Code)
	require.Equal(t, want, res.Conflict)
}

// The keys of appends and of summaries are apart.
func TestSummaryKeys(t *testing.T) {
	k := newTalk(t, Put{})
	h := AppendHeader{ID: talkID, HasKey: true, Key: [16]byte{1}, BodyHash: [16]byte{1}, Count: 1}
	hello := clientMessage(`{"role":"user","content":"Hello."}`, 5)
	require.Equal(t, CodeOK, k.apply(AppendMessage(BeginAppend(nil, h), hello)).Code)
	h.BodyHash[0] = 2
	require.Equal(t, CodeKeyReused, k.apply(AppendMessage(BeginAppend(nil, h), hello)).Code)
	h.Through = 1
	for again := range 2 {
		res := k.replace(BeginSummarize, h, toldSummary)
		require.Equal(t, CodeOK, res.Code)
		require.Equal(t, again == 1, res.Deduplicated)
		require.Equal(t, uint64(2), res.Version)
	}
	require.True(t, k.replace(BeginCompact, h, toldSummary).Deduplicated, "one name space for both ways to replace a window")
	h.BodyHash[0] = 1
	require.True(t, k.apply(AppendMessage(BeginAppend(nil, h), hello)).Deduplicated)
	k.reload()
	require.Equal(t, CodeKeyReused, k.replace(BeginSummarize, h, toldSummary).Code)
}

func TestClaims(t *testing.T) {
	k := newTalk(t, Put{})
	claim := func(ms int64, ttl, id uint64) *Result {
		cmd := EncodeClaim(nil, talkID, ttl, id)
		k.index++
		StampTime(cmd, ms)
		var res Result
		require.NoError(t, k.m.Apply(k.index, cmd, &res))
		return &res
	}
	summarize := func(ms int64, through, id uint64) *Result {
		cmd := AppendMessage(BeginSummarize(nil, AppendHeader{ID: talkID, Through: through, Claim: id, Count: 1}), clientMessage(toldSummary, 5))
		k.index++
		StampTime(cmd, ms)
		var res Result
		require.NoError(t, k.m.Apply(k.index, cmd, &res))
		return &res
	}
	now := int64(testTime) + 1000
	k.append(10, `{"role":"user","content":"Hello."}`)
	requireConflict(t, ConflictSummarized, claim(now, 100, 0))
	k.append(10, `{"role":"assistant","content":"Hi."}`, `{"role":"user","content":"And now?"}`)

	first := claim(now, 100, 0)
	require.Equal(t, CodeOK, first.Code)
	require.Equal(t, uint64(2), first.Through)
	require.Equal(t, now+100, first.UntilMs)
	require.Equal(t, first.Through, first.View.Ext.Claim.Through)
	busy := claim(now+50, 100, 0)
	requireConflict(t, ConflictClaimed, busy)
	require.Equal(t, now+100, busy.UntilMs)
	renewed := claim(now+90, 100, first.Claim)
	require.Equal(t, CodeOK, renewed.Code)
	require.Equal(t, [3]uint64{first.Claim, first.Through, uint64(now + 190)}, [3]uint64{renewed.Claim, renewed.Through, uint64(renewed.UntilMs)})
	k.reload()
	requireConflict(t, ConflictClaimed, claim(now+189, 100, 0))

	requireConflict(t, ConflictClaimLost, claim(now+190, 100, first.Claim))
	// The clock is set back.
	requireConflict(t, ConflictClaimLost, claim(now+100, 100, first.Claim))
	requireConflict(t, ConflictClaimLost, summarize(now+100, 2, first.Claim))

	second := claim(now+190, 100, 0)
	require.Equal(t, CodeOK, second.Code)
	requireConflict(t, ConflictClaimLost, claim(now+191, 100, first.Claim))
	requireConflict(t, ConflictClaimLost, summarize(now+191, 2, first.Claim))
	require.Equal(t, uint64(2), k.view().Version)
	require.Equal(t, CodeOK, summarize(now+192, 2, second.Claim).Code)
	requireConflict(t, ConflictClaimLost, summarize(now+193, 3, second.Claim))
	requireConflict(t, ConflictSummarized, claim(now+194, 100, 0))
}

// TestSummaryOfWhatIsCovered: a compaction covers all messages, also those that one before it has
// covered, or that came after the compaction of an empty context.
func TestSummaryOfWhatIsCovered(t *testing.T) {
	k := newTalk(t, Put{})
	compact := func() { k.replace(BeginCompact, AppendHeader{}, `{"role":"user","content":"Summary"}`) }
	compact()
	k.append(1, `{"role":"user","content":"a"}`, `{"role":"assistant","content":"b"}`)
	compact()
	require.Equal(t, ConflictSummarized, k.summarize(2, `{"role":"user","content":"c"}`).Conflict)
	compact()
	require.Equal(t, ConflictSummarized, k.summarize(1, `{"role":"user","content":"c"}`).Conflict)
	k.append(1, `{"role":"user","content":"d"}`)
	require.Equal(t, CodeOK, k.summarize(3, `{"role":"user","content":"e"}`).Code)
}
